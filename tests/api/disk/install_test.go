package disk

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const finishing = "finishing the installation of a snapshot"

// needSnapshot returns a leader that has had that many puts of 100 kB, and a learner that has not started yet.
func needSnapshot(t *testing.T, options harness.Options, puts int) (leader, joiner *harness.Server) {
	t.Helper()
	options.Args = []string{"--snapshot-count=10", "--snapshot-catchup-entries=1"}
	cluster := harness.StartCluster(t, options, "")
	leader = cluster.Members[0]
	client := harness.NewClient(t, leader)
	harness.PutKeys(t, client, "large", puts, 100_000)
	// A single member keeps 4 MiB of entries. It frees the others at the next write after a flush, which a hash requests.
	_, err := client.HashKV(harness.Context(t), leader.Endpoint, 0)
	harness.Must(t, err)
	harness.PutOnce(t, leader, "next")
	joiner = cluster.Join("")
	_, err = client.MemberAddAsLearner(harness.Context(t), []string{joiner.PeerURL})
	harness.Must(t, err)
	return leader, joiner
}

// losePower runs the member until the power fails at its nth rename to a matching path.
func losePower(t *testing.T, s *harness.Server, match, nth string) {
	t.Helper()
	s.SetEnv("LD_PRELOAD="+harness.FaultLibrary(t), "FAULTIO_POWER="+s.DataDir, "FAULTIO_OP=rename",
		"FAULTIO_MATCH="+match, "FAULTIO_NTH="+nth)
	harness.Must(t, s.Launch())
	select {
	case <-s.Exited():
	case <-time.After(harness.Patience()):
		t.Fatalf("the member made no rename %s to %s", nth, match)
	}
	s.SetEnv()
}

// requireData starts the member, and checks its keys and how many snapshots it has received in all.
func requireData(t *testing.T, s *harness.Server, snapshots int) {
	t.Helper()
	harness.Must(t, s.Run())
	got, err := harness.NewClient(t, s).Get(harness.Context(t), "large/", clientv3.WithPrefix(), clientv3.WithSerializable())
	harness.Must(t, err)
	if got.Count != 60 || string(got.Kvs[59].Value) != strings.Repeat("x", 100_000) {
		t.Errorf("the member has %d keys, or a wrong value; want 60 keys", got.Count)
	}
	if received := strings.Count(s.Log(), "received and saved database snapshot"); received != snapshots {
		t.Errorf("the member received %d snapshots, want %d", received, snapshots)
	}
	harness.Await(t, "the removal of the temporary files", func() bool {
		stores, _ := filepath.Glob(filepath.Join(s.DataDir, "member/kv.*"))
		images, _ := filepath.Glob(filepath.Join(s.DataDir, "member/snap/tmp*"))
		return len(stores)+len(images) == 0
	})
}

func TestStartupFinishesARecordedSnapshot(t *testing.T) {
	t.Parallel()
	_, joiner := needSnapshot(t, harness.Options{}, 60)
	// The first two renames create the empty store and its lock file.
	losePower(t, joiner, "/kv/data.mdb", "3")
	losePower(t, joiner, "/kv/data.mdb", "1")
	requireData(t, joiner, 1)
	if count := strings.Count(joiner.Log(), finishing); count != 2 {
		t.Errorf("%d startups have tried to finish the installation, want 2", count)
	}
}

func TestRecordedSnapshotOutlastsOtherLosses(t *testing.T) {
	t.Parallel()
	_, joiner := needSnapshot(t, harness.Options{}, 60)
	losePower(t, joiner, "/kv/data.mdb", "3")
	member := filepath.Join(joiner.DataDir, "member")
	restore := func(source string) harness.Result {
		return harness.RunChorad(t, append(harness.SnapshotRestoreArgs(harness.New(t, harness.Options{}), source), "--skip-hash-check")...)
	}
	restore(joiner.DataDir).Expect(t, 1, "Start the member to finish the installation.*kv.new/data.mdb")
	restore(filepath.Join(member, "kv.new/data.mdb")).Expect(t, 0, "restored revision 62 ")

	segment := member + "/wal/0000000000000000-0000000000000000.wal"
	intact := readFile(t, segment)
	harness.WriteFile(t, segment, "not a WAL"+intact[9:], 0o600)
	if joiner.Run() == nil {
		t.Fatal("the member has started with a damaged WAL")
	}
	harness.WriteFile(t, segment, intact, 0o600)
	harness.Must(t, os.Remove(member+"/kv/data.mdb"))
	requireData(t, joiner, 1)
	if !strings.Contains(joiner.Log(), finishing) {
		t.Error("startup has not finished the installation")
	}
}

func TestStartupDropsAnUnrecordedSnapshot(t *testing.T) {
	t.Parallel()
	_, joiner := needSnapshot(t, harness.Options{}, 60)
	losePower(t, joiner, "/kv.new/snapshot-", "1")
	requireData(t, joiner, 2)
	if strings.Contains(joiner.Log(), finishing) {
		t.Error("the member has installed a snapshot that its WAL does not name")
	}
}

// The kernel may have dropped pages of an image that it could not write.
func TestImageWithAWriteErrorIsRefused(t *testing.T) {
	t.Parallel()
	_, joiner := needSnapshot(t, harness.Options{}, 60)
	joiner.SetEnv("LD_PRELOAD="+harness.FaultLibrary(t), "FAULTIO_OP=fsync", "FAULTIO_MATCH=/snap/tmp",
		"FAULTIO_NTH=1", "FAULTIO_ERRNO=EIO")
	requireData(t, joiner, 2)
}
