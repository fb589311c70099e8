package startup

// A directory returns after a rejoin or a recovery has removed its member ID.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

func TestStartupFillsVacancyOfRejoin(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, harness.AutoRejoinFlag)
	s := harness.Follower(t, cluster)
	id := harness.MemberID(t, s)
	s.Kill()
	harness.ForgetHistoryID(t, s)
	volume := copyVolume(t, s)
	harness.EmptyVolume(t, s)
	harness.LaunchMembers(t, s)
	// The joiner asks for its addition one heartbeat after the removal.
	client := harness.NewClient(t, cluster.Others(s)[0])
	harness.AwaitCondition(t, s, "the removal of its old ID", func() bool {
		list, err := client.MemberList(harness.Context(t))
		return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.ID == id })
	})

	replaceVolume(t, s, volume)
	harness.LaunchMembers(t, s)
	harness.RequireNewID(t, cluster, s, id, "before")
	harness.RequireDataInLost(t, s)
}

func TestStartupLeavesVacancyOfRecovery(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, harness.AutoRejoinFlag)
	s := recoverFirstMember(t, cluster)[0]
	harness.ForgetHistoryID(t, s)
	harness.LaunchMembers(t, s)
	requireExitStatus1(t, s)
	harness.AwaitLogs(t, "permanently removed", s)
	if harness.PathExists(filepath.Join(s.DataDir, "lost")) {
		t.Error("the data was moved aside")
	}
}

// The member rejoins on an empty mount point, and then gets its volume from before the recovery.
func TestStartupKeepsDataOfEarlierHistory(t *testing.T) {
	t.Parallel()
	for _, hasID := range []bool{true, false} {
		harness.RunParallel(t, fmt.Sprint("history ID: ", hasID), func(t *testing.T) {
			cluster := clusterWithKey(t, false, harness.AutoRejoinFlag)
			harness.AwaitCondition(t, cluster.Members[1], "a history ID", func() bool {
				text, _ := os.ReadFile(filepath.Join(harness.WALDirOf(cluster.Members[1]), "identity"))
				return !bytes.Contains(text, []byte("history=0 "))
			})
			s := recoverFirstMember(t, cluster)[0]
			if !hasID {
				harness.ForgetHistoryID(t, s)
			}
			volume := copyVolume(t, s)
			harness.EmptyVolume(t, s)
			harness.LaunchMembers(t, s)
			harness.AwaitLogs(t, "rejoined the cluster", s)
			harness.PutOnce(t, s, "after")

			replaceVolume(t, s, volume)
			harness.LaunchMembers(t, s)
			requireExitStatus1(t, s)
			if harness.PathExists(filepath.Join(s.DataDir, "lost")) {
				t.Error("the data was moved aside")
			}
		})
	}
}
