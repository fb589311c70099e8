package waits

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// loseTailAndStore stops the cluster. Only the first member has the key "acknowledged": the
// second has lost it with its WAL's tail, and its store does not open. The third never had it.
func loseTailAndStore(t *testing.T, cluster *harness.Cluster) (sound, damaged, stale *harness.Server) {
	t.Helper()
	sound, damaged, stale = cluster.Members[0], cluster.Members[1], cluster.Members[2]
	harness.Await(t, "both sources of a repair are saved", func() bool {
		peers, _ := os.ReadFile(filepath.Join(damaged.DataDir, "member/repair/peers"))
		return strings.Count(string(peers), "peerURLs") == 2
	})
	stale.Shutdown(t)
	put(t, sound, "before")
	segments, err := filepath.Glob(filepath.Join(damaged.DataDir, "member/wal/*.wal"))
	harness.Must(t, err)
	damaged.Shutdown(t)
	earlier, err := os.ReadFile(segments[0])
	harness.Must(t, err)
	launch(t, damaged)
	put(t, sound, "acknowledged")
	sound.Shutdown(t)
	damaged.Kill()

	harness.Must(t, os.WriteFile(segments[0], earlier, 0o600))
	store, err := os.OpenFile(filepath.Join(damaged.DataDir, "member/kv/data.mdb"), os.O_WRONLY, 0)
	harness.Must(t, err)
	defer store.Close()
	_, err = store.Write(make([]byte, 2*os.Getpagesize()))
	harness.Must(t, err)
	return sound, damaged, stale
}

func requireNoQuorum(t *testing.T, s *harness.Server) {
	t.Helper()
	if harness.Eventually(3*time.Second, func() bool {
		return try(s, func(ctx context.Context, client *clientv3.Client) error {
			_, err := client.Get(ctx, "acknowledged")
			return err
		})
	}) {
		t.Fatal("two members that lack an acknowledged write have formed a quorum")
	}
}

// requireVotesAgain starts the sound member, and later needs the repaired one for the quorum.
func requireVotesAgain(t *testing.T, sound, damaged, stale *harness.Server) {
	t.Helper()
	launch(t, sound)
	requireKey(t, damaged, "acknowledged")
	harness.Await(t, "the repaired member has saved that it may vote", func() bool {
		identity, err := os.ReadFile(filepath.Join(damaged.DataDir, "member/wal/identity"))
		return err == nil && !strings.Contains(string(identity), "unchecked")
	})
	sound.Kill()
	damaged.Kill()
	stale.Kill()
	launch(t, damaged, stale)
	requireKey(t, stale, "acknowledged")
}

func TestUncheckedWALWaitsForQuorum(t *testing.T) {
	t.Parallel()
	sound, damaged, stale := loseTailAndStore(t, startThree(t))
	launch(t, stale, damaged)
	damaged.AwaitLog(t, "the WAL cannot be checked")
	damaged.AwaitLog(t, "chorad recover")
	requireNoQuorum(t, stale)
	if strings.Contains(damaged.Log(), "repaired the store") {
		t.Fatal("the store was repaired without a quorum")
	}
	requireVotesAgain(t, sound, damaged, stale)
}

// The WAL still begins at the first entry, so the store is rebuilt without a repair.
func TestUncheckedWALDoesNotVoteWithRebuiltStore(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(kv string) error{
		"directory": os.RemoveAll,
		"contents":  func(kv string) error { return os.Truncate(filepath.Join(kv, "data.mdb"), 0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sound, damaged, stale := loseTailAndStore(t, startThree(t))
			harness.Must(t, lose(filepath.Join(damaged.DataDir, "member/kv")))
			launch(t, stale, damaged)
			requireNoQuorum(t, stale)
			damaged.AwaitLog(t, "does not vote")
			requireVotesAgain(t, sound, damaged, stale)
		})
	}
}

// Only the identity shows that this member has ever had a leader.
func TestUncheckedWALWithOnlyTheFounders(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, "", "", "")
	second := cluster.Members[1]
	launch(t, second)
	second.AwaitLog(t, "is starting a new election")
	second.Kill()
	segments, err := filepath.Glob(filepath.Join(second.DataDir, "member/wal/*.wal"))
	harness.Must(t, err)
	founders, err := os.ReadFile(segments[0])
	harness.Must(t, err)
	harness.Must(t, cluster.Run())
	harness.Await(t, "the history ID", func() bool { return identityHas(t, second, "history=0*[1-9a-f]") })

	sound, damaged, stale := loseTailAndStore(t, cluster)
	harness.Must(t, os.WriteFile(segments[0], founders, 0o600))
	harness.Must(t, os.RemoveAll(filepath.Join(damaged.DataDir, "member/kv")))
	launch(t, stale, damaged)
	requireNoQuorum(t, stale)
	requireVotesAgain(t, sound, damaged, stale)
}

// The first startup creates a new store, and then fails on a damaged identity file.
func TestLostStoreOutlastsFailedStartup(t *testing.T) {
	t.Parallel()
	sound, damaged, stale := loseTailAndStore(t, startThree(t))
	harness.Must(t, os.Remove(filepath.Join(damaged.DataDir, "member/kv/data.mdb")))
	path := filepath.Join(damaged.DataDir, "member/wal/identity")
	identity, err := os.ReadFile(path)
	harness.Must(t, err)
	harness.WriteFile(t, path, "damaged", 0o600)
	launch(t, damaged)
	awaitExit(t, damaged, "this member cannot start")
	harness.WriteFile(t, path, string(identity), 0o600)
	launch(t, stale, damaged)
	requireNoQuorum(t, stale)
	requireVotesAgain(t, sound, damaged, stale)
}

// A repair that has begun continues without a quorum, also across a restart.
func TestUncheckedWALDoesNotVoteAfterRepair(t *testing.T) {
	t.Parallel()
	sound, damaged, stale := loseTailAndStore(t, startThree(t))
	harness.WriteFile(t, filepath.Join(damaged.DataDir, "member/repair/pending"), "", 0o600)
	launch(t, stale)
	stale.AwaitLog(t, "restarting local member")
	launch(t, damaged)
	damaged.AwaitLog(t, "repaired the store")
	requireNoQuorum(t, stale)
	damaged.Kill()
	harness.Run(t, damaged.Binary, "recover", "apply", "--data-dir", damaged.DataDir).
		Expect(t, 0, "its WAL may have lost acknowledged entries")
	launch(t, damaged)
	requireNoQuorum(t, stale)
	requireVotesAgain(t, sound, damaged, stale)
}
