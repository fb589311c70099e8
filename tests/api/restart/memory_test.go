package restart

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

const (
	// A restart may need this much more memory than the running member did.
	allowance = 96 << 20
	// These puts make a WAL of 108 MB, without a snapshot record.
	puts       = 400
	valueBytes = 270_000
	keys       = 10
)

func numberedKey(i int) []byte   { return fmt.Appendf(nil, "key%d", i%keys) }
func numberedValue(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%010d", i), valueBytes/10) }

// rewrite makes the puts from..to-1 through the first member and compacts them, so that the live
// data stays small. It returns the highest anonymous memory of any member.
func rewrite(t *testing.T, from, to int, members ...*harness.Server) (peak int64) {
	t.Helper()
	kv := pb.NewKVClient(connect(t, members[0]))
	for i := from; i < to; i++ {
		response, err := kv.Put(patient(t), &pb.PutRequest{Key: numberedKey(i), Value: numberedValue(i)})
		harness.Must(t, err)
		if i%20 == 19 {
			_, err = kv.Compact(patient(t), &pb.CompactionRequest{Revision: response.Header.Revision, Physical: true})
			harness.Must(t, err)
		}
		for _, s := range members {
			peak = max(peak, s.AnonymousMemory())
		}
	}
	return peak
}

// requireRewritten checks that the member has applied each of n puts once.
func requireRewritten(t *testing.T, s *harness.Server, n int) {
	t.Helper()
	kv := pb.NewKVClient(connect(t, s))
	for i := n - keys; i < n; i++ {
		var response *pb.RangeResponse
		harness.Await(t, "a read", func() bool {
			var err error
			response, err = kv.Range(patient(t), &pb.RangeRequest{Key: numberedKey(i)})
			return err == nil
		})
		if len(response.Kvs) != 1 || !bytes.Equal(response.Kvs[0].Value, numberedValue(i)) ||
			response.Kvs[0].Version != int64(i/keys+1) {
			t.Fatalf("%s does not have put %d as version %d", s.Name, i, i/keys+1)
		}
	}
}

func restartWithinLimit(t *testing.T, n int, args ...string) {
	s := harness.Start(t, harness.Options{DataDir: filepath.Join(harness.Disk(t), "data"), Args: args})
	running := rewrite(t, 0, n, s)
	t.Logf("the running member has %d MiB", running>>20)
	s.LimitMemory(t, running+allowance*int64(harness.Slack()))
	for _, step := range []struct {
		name string
		end  func()
	}{
		{"a kill", s.Kill},
		{"a clean stop", func() { s.Shutdown(t) }},
		{"the loss of the store, with --force-new-cluster", func() {
			s.Kill()
			harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member", "kv")))
			s.AddArgs("--force-new-cluster")
		}},
		{"another loss of the store, with a quota below the size of the WAL", func() {
			s.Kill()
			harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member", "kv")))
			s.AddArgs("--quota-backend-bytes=50000000")
		}},
	} {
		t.Logf("restarting after %s", step.name)
		step.end()
		s.Restart(t)
		requireRewritten(t, s, n)
	}
	_, err := pb.NewKVClient(connect(t, s)).Put(patient(t), &pb.PutRequest{Key: key})
	harness.Must(t, err)
}

func TestRestartWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	restartWithinLimit(t, puts)
}

// By default, the member would delete the first files of such a WAL, and could not rebuild its store.
func TestRestartWithTenTimesTheWAL(t *testing.T) {
	harness.ReleaseOnly(t)
	restartWithinLimit(t, 10*puts, "--max-wals=0")
}

// The restarted members keep enough of their logs for a follower that has missed a few entries.
func TestClusterRestartsWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	const missed = 20
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--snapshot-catchup-entries=50"}}, "", "", "")
	for _, s := range cluster.Members {
		s.DataDir = filepath.Join(harness.Disk(t), "data")
	}
	harness.Must(t, cluster.Run())
	lagging, others := cluster.Members[2], cluster.Members[:2]
	running := rewrite(t, 0, puts, cluster.Members...)
	requireRewritten(t, lagging, puts)
	lagging.Shutdown(t)
	put(t, others[0], "after an election")
	rewrite(t, puts, puts+missed, others...)
	kill(others)
	t.Logf("a running member has at most %d MiB", running>>20)
	for _, s := range cluster.Members {
		s.LimitMemory(t, running+allowance*int64(harness.Slack()))
	}
	harness.Must(t, cluster.Run())
	for _, s := range cluster.Members {
		requireRewritten(t, s, puts+missed)
	}
	if strings.Contains(lagging.Log(), "applying snapshot") {
		t.Error("the lagging follower was sent a snapshot")
	}
}

// The follower has run with little memory, and is needed for the quorum when it returns.
func TestFollowerCatchesUpWithinMemoryLimit(t *testing.T) {
	t.Parallel()
	const before = 20
	missed := harness.Size(450, 800)
	cluster := harness.NewCluster(t, harness.Options{}, "", "", "")
	lagging, others := cluster.Members[2], cluster.Members[:2]
	lagging.DataDir = filepath.Join(harness.Disk(t), "data")
	harness.Must(t, cluster.Run())
	running := rewrite(t, 0, before, lagging)
	lagging.Shutdown(t)
	put(t, others[0], "after an election")
	rewrite(t, before, before+missed, others...)
	status, err := pb.NewMaintenanceClient(connect(t, others[0])).Status(patient(t), &pb.StatusRequest{})
	harness.Must(t, err)
	// Only the leader keeps all the missed entries. Another would send a snapshot.
	follower := others[0]
	if status.Leader == status.Header.MemberId {
		follower = others[1]
	}
	t.Logf("the running follower has %d MiB", running>>20)
	lagging.LimitMemory(t, running+allowance*int64(harness.Slack()))
	follower.Kill()
	lagging.Restart(t)
	put(t, lagging, "with two members")
	requireRewritten(t, lagging, before+missed)
}
