package localfaults

// A member that catches up stays within its quota, although its compactions are slow.

import (
	"os"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// writeAndCompact writes almost twice the quota, and compacts after each 60 % of it. A single
// unfinished compaction is therefore enough to exceed the quota. Only two of these values fit
// into a page, so they take more space than the store estimates before their flush.
func writeAndCompact(t *testing.T, m member) {
	t.Helper()
	const puts, putBytes, storedBytes = 64, 1400, 2048
	txn := &pb.TxnRequest{}
	for i := range byte(puts) {
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: []byte{i}, Value: make([]byte, putBytes)}}})
	}
	for range 3 {
		for range quota * 6 / 10 / (puts * storedBytes) {
			must(m, m.kv.Txn, txn)
		}
		m.compact()
	}
}

func TestCatchUpStaysWithinQuota(t *testing.T) {
	t.Parallel()
	if harness.Sanitized() {
		t.Skip("a sanitizer's runtime has to be loaded first")
	}
	library, sources := harness.TempDir(t)+"/faultio.so", harness.Root()+"/tests/faults/"
	harness.Run(t, "cc", "-std=gnu11", "-shared", "-fPIC", "-D_GNU_SOURCE", "-pthread", "-o", library,
		sources+"faultio.c", sources+"power.c", "-ldl").Expect(t, 0, "")
	slowStore := func(s *harness.Server) {
		s.SetEnv("LD_PRELOAD="+library, "FAULTIO_MATCH="+s.DataDir+"/member/kv/data.mdb", "FAULTIO_OP=fsync",
			"FAULTIO_NTH=1", "FAULTIO_STICKY=1", "FAULTIO_DELAY_MS=200")
	}

	// Each case returns the member that has to catch up with the writes through `leader`.
	type lag func(t *testing.T, cluster *harness.Cluster, leader member, slow *harness.Server) *harness.Server
	for name, fallBehind := range map[string]lag{
		"restart": func(t *testing.T, _ *harness.Cluster, leader member, slow *harness.Server) *harness.Server {
			slow.Kill()
			writeAndCompact(t, leader)
			slow.Restart(t)
			return slow
		},
		"pause": func(t *testing.T, _ *harness.Cluster, leader member, slow *harness.Server) *harness.Server {
			harness.Must(t, slow.Signal(syscall.SIGSTOP))
			writeAndCompact(t, leader)
			time.Sleep(400 * time.Millisecond) // Three heartbeat intervals count as a pause.
			harness.Must(t, slow.Signal(syscall.SIGCONT))
			return slow
		},
		"replay": func(t *testing.T, _ *harness.Cluster, leader member, slow *harness.Server) *harness.Server {
			slow.Kill()
			writeAndCompact(t, leader)
			slow.Restart(t)
			connect(t, slow).revision()
			slow.Kill()
			harness.Must(t, os.RemoveAll(slow.DataDir+"/member/kv"))
			slow.Restart(t)
			return slow
		},
		"learner": func(t *testing.T, cluster *harness.Cluster, leader member, _ *harness.Server) *harness.Server {
			writeAndCompact(t, leader)
			learner := cluster.Join("")
			leader.Etcdctl("member", "add", learner.Name, "--learner", "--peer-urls", learner.PeerURL).Expect(t, 0, "")
			slowStore(learner)
			harness.Must(t, learner.Run())
			return learner
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := newCluster(t)
			for _, s := range cluster.Members {
				s.AddArgs("--strict-reconfig-check=false")
			}
			cluster.Members[0].AddArgs("--leader-priority=2")
			slowStore(cluster.Members[2])
			leader, _, slow := start(t, cluster)
			harness.Await(t, "the preferred leader", func() bool {
				status := must(leader, leader.admin.Status, &pb.StatusRequest{})
				return status.Leader == status.Header.MemberId
			})
			m := connect(t, fallBehind(t, cluster, leader, slow.Server))
			revision := leader.revision()
			harness.Await(t, "the catch-up", func() bool {
				status := must(m, m.admin.Status, &pb.StatusRequest{})
				// From 90 % on, the other members count it as full.
				if status.DbSize >= quota*9/10 {
					t.Fatalf("%s has %d bytes, with a quota of %d", m.Name, status.DbSize, quota)
				}
				return status.Header.Revision >= revision
			})
		})
	}
}
