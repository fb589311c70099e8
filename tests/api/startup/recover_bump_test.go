package startup

// A recovery that may have lost writes increases the revision and marks it compacted.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const bumpedRevision = 2_000_000_000

// bumpSurvivor returns the stopped last member of a cluster, and the flags that name its
// directories. Its writes are only in the WAL. They leave the key "compared" at
// revision 5, but only if they are applied before the revision is increased.
func bumpSurvivor(t *testing.T) (*harness.Cluster, *harness.Server, []string) {
	t.Helper()
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	for _, s := range cluster.Members {
		s.AddArgs("--wal-dir", filepath.Join(s.DataDir, "elsewhere"))
	}
	harness.Must(t, cluster.Run())
	s := harness.Follower(t, cluster)
	store, early := filepath.Join(s.DataDir, "member/kv"), filepath.Join(harness.TempDir(t), "kv")
	s.Shutdown(t)
	harness.CopyDir(t, store, early)
	s.Restart(t)
	client := harness.NewClient(t, s)
	harness.Succeeds(client.Put(harness.Context(t), "key", "old"))
	harness.Succeeds(client.Put(harness.Context(t), "key", "old"))
	harness.Succeeds(client.Compact(harness.Context(t), 3))
	harness.Succeeds(client.Put(harness.Context(t), "key", "new"))
	harness.Succeeds(client.Txn(harness.Context(t)).If(clientv3.Compare(clientv3.ModRevision("key"), "=", 4)).
		Then(clientv3.OpPut("compared", "yes")).Commit())
	s.Shutdown(t)
	cluster.Kill()
	harness.Must(t, os.RemoveAll(store))
	harness.CopyDir(t, early, store)
	for _, other := range cluster.Others(s) {
		cluster.Forget(other)
	}
	return cluster, s, []string{"--data-dir", s.DataDir, "--wal-dir", filepath.Join(s.DataDir, "elsewhere")}
}

func bumpRequire(t *testing.T, s *harness.Server, revision int64) {
	t.Helper()
	client := harness.NewClient(t, s)
	defer client.Close()
	got := harness.Succeeds(client.Get(harness.Context(t), "compared"))
	if got.Header.Revision != revision || got.Count != 1 || got.Kvs[0].ModRevision != 5 {
		t.Fatalf("%s: want revision %d and the key of revision 5: %v", s.Name, revision, got)
	}
	ctx, cancel := context.WithCancel(harness.Context(t))
	defer cancel()
	event := <-client.Watch(ctx, "compared", clientv3.WithRev(5))
	if errors.Is(event.Err(), rpctypes.ErrCompacted) != (revision > 5) {
		t.Fatalf("%s at revision %d: the watch got %v", s.Name, revision, event)
	}
}

func TestRecoverBumpReachesNewMembers(t *testing.T) {
	t.Parallel()
	cluster, s, dirs := bumpSurvivor(t)
	harness.RunRecover(t, 0, fmt.Sprint("starts at revision ", bumpedRevision), append([]string{"apply"}, dirs...)...)
	harness.RunRecover(t, 0, "", append([]string{"apply", "--confirm"}, dirs...)...)
	s.Restart(t)
	bumpRequire(t, s, bumpedRevision)
	bumpRequire(t, addedMember(t, cluster, s, ""), bumpedRevision)
	harness.SameHashes(t, cluster)

	s.Shutdown(t)
	harness.MustRunChorad(t, append([]string{"check"}, dirs...)...)
	s.Restart(t)
	bumpRequire(t, s, bumpedRevision)
	etcd := harness.Tool(t, "etcd")
	bumpRequire(t, addedMember(t, cluster, s, etcd), bumpedRevision)
	harness.PutOnce(t, s, "later")
	harness.SameHashes(t, cluster)

	// The WAL alone must not rebuild the store.
	s.Kill()
	harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member/kv")))
	s.Restart(t)
	harness.RequireKey(t, s, "later")
	harness.SameHashes(t, cluster)
}

func TestRecoverBumpCanBeChosen(t *testing.T) {
	t.Parallel()
	_, s, dirs := bumpSurvivor(t)
	apply := func(code int, want string, flags ...string) string {
		t.Helper()
		return harness.RunRecover(t, code, want, append(append([]string{"apply", "--confirm"}, dirs...), flags...)...).Stdout
	}
	apply(128, "non-negative integer", "--bump-revision=-1")
	apply(128, "requires --bump-revision 0", "--mark-compacted=false")
	apply(1, "overflow", "--bump-revision=9223372036854775807")
	apply(0, "revisions reused", "--bump-revision=0")
	s.Restart(t)
	bumpRequire(t, s, 5)

	// It is the only voter now, so nothing can be lost.
	s.Shutdown(t)
	apply(0, "The revision is kept")
	s.Restart(t)
	bumpRequire(t, s, 5)

	s.Shutdown(t)
	apply(0, "starts at revision 1005", "--bump-revision=1000")
	s.Restart(t)
	bumpRequire(t, s, 1005)

	s.Shutdown(t)
	apply(0, "starts at revision 2005", "--bump-revision=1000")
	s.Restart(t)
	bumpRequire(t, s, 2005)
	s.Shutdown(t)
	harness.MustRunChorad(t, append([]string{"check"}, dirs...)...)
}

// The power fails at each sync and rename of the recovery in turn. After every
// second failure, the operator repeats the command.
func TestRecoverBumpsOnceAfterACrash(t *testing.T) {
	t.Parallel()
	library := harness.FaultLibrary(t)
	_, s, dirs := bumpSurvivor(t)
	apply := append([]string{"apply", "--confirm"}, dirs...)
	harness.RunRecover(t, 0, "", apply...)
	saved := filepath.Join(harness.TempDir(t), "saved")
	harness.CopyDir(t, s.DataDir, saved)
	s.AddArgs("--heartbeat-interval=10", "--election-timeout=100")

	for nth, retired := 1, false; !retired; nth++ {
		harness.Must(t, os.RemoveAll(s.DataDir))
		harness.CopyDir(t, saved, s.DataDir)
		s.SetEnv("LD_PRELOAD="+library, "FAULTIO_MATCH="+s.DataDir, "FAULTIO_OP=fsync,rename",
			"FAULTIO_POWER="+s.DataDir, fmt.Sprint("FAULTIO_NTH=", nth))
		harness.LaunchMembers(t, s)
		if !harness.Eventually(harness.Patience(), func() bool {
			retired = strings.Contains(s.Log(), "restarting in place")
			return retired || !s.Alive()
		}) {
			t.Fatalf("call %d: neither a crash nor a restart\n%s", nth, s.LogTail(20))
		}
		s.Kill()
		if _, err := os.Stat(filepath.Join(s.DataDir, "member/recovery.pending")); err == nil && nth%2 == 0 {
			harness.RunRecover(t, 0, "", apply...)
		}
		t.Log("power failure at call", nth)
		s.SetEnv()
		s.Restart(t)
		bumpRequire(t, s, bumpedRevision)
		harness.RequireMemberCount(t, harness.NewClient(t, s), 1)
		s.Kill()
		harness.MustRunChorad(t, append([]string{"check"}, dirs...)...)
	}
}
