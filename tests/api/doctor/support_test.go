package doctor

// Equivalents of helpers in the root folder that only this package needs.

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

// strangeMember makes a cluster, not running, in which the third member has
// other values than the others, and none of them has a reason to notice: it
// comes from a cluster with the same ids and as many entries.
func strangeMember(t *testing.T) (*harness.Cluster, uint64) {
	t.Helper()
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	strange := cluster.Members[2]
	// Both begin in the same way, and with as many entries.
	type beginning struct{ term, index, id uint64 }
	live := func(value string, more int) (begun beginning) {
		for _, s := range cluster.Members {
			if err := os.RemoveAll(s.DataDir); err != nil {
				t.Fatal(err)
			}
		}
		if err := cluster.Run(); err != nil {
			t.Fatal(err)
		}
		for _, s := range cluster.Members {
			if !s.WaitLog("updated storage version", harness.Patience()) {
				t.Fatalf("%s has no version", s.Name)
			}
		}
		client := harness.NewClient(t, cluster.Members[0])
		put := func(n int) {
			for i := range n {
				_, err := client.Put(harness.Context(t), "key", fmt.Sprint(value, i))
				if err != nil {
					t.Fatal(err)
				}
			}
			harness.SameHashes(t, cluster)
		}
		put(5)
		status, err := harness.MemberStatus(strange)
		if err != nil {
			t.Fatal(err)
		}
		put(more)
		// The member may apply entries before it syncs them.
		harness.FlushStore(t, harness.DialPlain(t, strange))
		for _, s := range cluster.Members {
			_ = s.Signal(syscall.SIGKILL)
		}
		cluster.Kill()
		return beginning{status.RaftTerm, status.RaftAppliedIndex,
			status.Header.MemberId}
	}
	kept := strange.DataDir + ".kept"
	for range 20 {
		theirs := live("theirs", 0)
		if err := os.Rename(strange.DataDir, kept); err != nil {
			t.Fatal(err)
		}
		ours := live("ours", 5)
		// Without the identity of this history, the others would refuse the member, and the
		// member would refuse its store.
		for _, identity := range []string{"/member/wal/identity", "/member/kv/identity"} {
			if err := os.Rename(strange.DataDir+identity, kept+identity); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.RemoveAll(strange.DataDir); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(kept, strange.DataDir); err != nil {
			t.Fatal(err)
		}
		if theirs == ours {
			return cluster, ours.id
		}
		t.Logf("%+v and %+v: once more", theirs, ours)
	}
	t.Fatal("they never begin in the same way")
	return nil, 0
}
