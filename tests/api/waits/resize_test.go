package waits

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// underClusterStart runs members as the Helm chart does. $AFTER is --start-empty-after.
func underClusterStart(args ...string) harness.Options {
	return harness.Options{
		Wrap: []string{"sh", "-c", `exec "$0" cluster start --start-empty-after="$AFTER" -- "$@"`},
		Args: append(append(args, "--auto-rejoin", "--bootstrap-require-all"), fast...),
	}
}

func addLearner(t *testing.T, at, s *harness.Server) (id uint64) {
	t.Helper()
	repeat(t, at, "the addition of "+s.Name, func(ctx context.Context, client *clientv3.Client) error {
		added, err := client.MemberAddAsLearner(ctx, []string{s.PeerURL})
		if err == nil {
			id = added.Member.ID
		}
		return err
	})
	return id
}

// requireJoinedAs checks that the member runs under the ID that was added for it.
func requireJoinedAs(t *testing.T, s *harness.Server, id uint64) {
	t.Helper()
	repeat(t, s, "Status", func(ctx context.Context, client *clientv3.Client) error {
		status, err := client.Status(ctx, s.Endpoint)
		if err == nil && status.Header.MemberId != id {
			t.Errorf("%s runs as %x instead of %x", s.Name, status.Header.MemberId, id)
		}
		return err
	})
}

// growByOne starts a cluster of one, and adds a learner that has the settings of a founder.
func growByOne(t *testing.T) (first, second *harness.Server, id uint64) {
	t.Helper()
	cluster := harness.StartCluster(t, underClusterStart(), "")
	first, second = cluster.Members[0], cluster.Join("")
	second.Existing = false
	put(t, first, "key")
	launch(t, second)
	second.AwaitLog(t, "the other members do not list this member")
	id = addLearner(t, first, second)
	requireJoinedAs(t, second, id)
	harness.Await(t, "the learner has saved the history", func() bool {
		identity, _ := os.ReadFile(filepath.Join(second.DataDir, "member/wal/identity"))
		return regexp.MustCompile(" history=[1-9a-f]").Match(identity)
	})
	second.Shutdown(t)
	return first, second, id
}

func TestClusterStartReusesVolume(t *testing.T) {
	t.Parallel()
	first, second, id := growByOne(t)
	repeat(t, first, "the removal", func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberRemove(ctx, id)
		return err
	})
	launch(t, second)
	requireJoinedAs(t, second, addLearner(t, first, second))
	if _, err := os.Stat(filepath.Join(second.DataDir, "lost/member/kv/data.mdb")); err != nil {
		t.Errorf("the earlier member's data is gone: %v", err)
	}
}

// The old volume may hold the only copy of the first cluster's keys.
func TestClusterStartKeepsOtherHistory(t *testing.T) {
	t.Parallel()
	first, second, _ := growByOne(t)
	empty(t, first)
	first.Restart(t)
	addLearner(t, first, second)
	launch(t, second)
	second.AwaitLog(t, "delete its claim")
	if _, err := os.Stat(filepath.Join(second.DataDir, "lost")); err == nil {
		t.Error("the data of another history was moved aside")
	}
}

func TestClusterStartRefusesToFoundOverBackup(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, underClusterStart("--backup-url=file://"+harness.TempDir(t)))
	put(t, s, "key")
	harness.Run(t, s.Binary, "backup", "now", "--endpoints", s.Endpoint).Expect(t, 0, "")
	empty(t, s)
	launch(t, s)
	awaitExit(t, s, "refusing to create an empty cluster")
	s.SetEnv("AFTER=" + regexp.MustCompile(`--start-empty-after (\w+)`).FindStringSubmatch(s.Log())[1])
	s.Restart(t)
}
