package localfaults

// NOSPACE is raised when the cluster is full, and not when only one member is.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

const (
	quota      = 4 << 20
	valueBytes = quota / 32
)

func newCluster(t *testing.T) *harness.Cluster {
	return harness.NewCluster(t, harness.Options{Args: []string{
		fmt.Sprint("--quota-backend-bytes=", quota), "--auto-repair=false"}}, "", "", "")
}

func start(t *testing.T, cluster *harness.Cluster) (a, b, c member) {
	t.Helper()
	harness.Must(t, cluster.Run())
	return connect(t, cluster.Members[0]), connect(t, cluster.Members[1]), connect(t, cluster.Members[2])
}

// churn writes twice the quota. It compacts at each healthy member in turn, which keeps them
// far below the quota. It returns the first error of a put.
func churn(healthy ...member) error {
	for i := range 2 * quota / valueBytes {
		m := healthy[i/2%len(healthy)]
		if err := m.put(make([]byte, valueBytes)); err != nil {
			return err
		}
		if i%2 == 1 {
			m.compact()
		}
	}
	return nil
}

// damageOldValue damages a record that the next compaction reads.
func damageOldValue(t *testing.T, m member) {
	t.Helper()
	old := bytes.Repeat([]byte("old value"), 1000)
	harness.Must(t, m.put(old))
	harness.Must(t, m.put(nil))
	// Hash flushes the store.
	must(m, m.admin.Hash, &pb.HashRequest{})
	path := filepath.Join(m.DataDir, "member/kv/data.mdb")
	data, err := os.ReadFile(path)
	harness.Must(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	harness.Must(t, err)
	defer file.Close()
	_, err = file.WriteAt([]byte("!"), int64(bytes.Index(data, old)))
	harness.Must(t, err)
}

func requireNoSpace(t *testing.T, m member, err error) {
	t.Helper()
	if status.Code(err) != codes.ResourceExhausted {
		t.Fatalf("a put ends with %v", err)
	}
	harness.Await(t, "the NOSPACE alarm", func() bool {
		// An election may have dropped the alarm's proposal.
		_ = m.put(make([]byte, valueBytes))
		alarms := m.alarms()
		return len(alarms) > 0 && alarms[0].Alarm == pb.AlarmType_NOSPACE
	})
}

func TestDamagedMemberExitsWithoutAlarm(t *testing.T) {
	t.Parallel()
	a, b, damaged := start(t, newCluster(t))
	damageOldValue(t, damaged)
	harness.Must(t, churn(a, b))
	harness.Await(t, "the exit of the damaged member", func() bool { return !damaged.Alive() })
	harness.Must(t, a.put(nil))
}

// No healthy majority exists, and only the alarm bounds the damaged member's store.
func TestDamagedMemberThatTheQuorumNeeds(t *testing.T) {
	t.Parallel()
	a, down, damaged := start(t, newCluster(t))
	down.Kill()
	damageOldValue(t, damaged)
	var err error
	harness.Await(t, "a refused put", func() bool {
		err = churn(a)
		return err != nil
	})
	requireNoSpace(t, a, err)
	if !damaged.Alive() {
		t.Fatal("the damaged member has exited")
	}
}

func TestHungDiskRaisesNoAlarm(t *testing.T) {
	t.Parallel()
	if harness.Sanitized() {
		t.Skip("a sanitizer's runtime has to be loaded first")
	}
	dir, sources := harness.TempDir(t), harness.Root()+"/tests/faults/"
	harness.Run(t, "cc", "-std=gnu11", "-shared", "-fPIC", "-D_GNU_SOURCE", "-pthread", "-o", dir+"/faultio.so",
		sources+"faultio.c", sources+"power.c", "-ldl").Expect(t, 0, "")
	cluster := newCluster(t)
	s := cluster.Members[2]
	s.SetEnv("LD_PRELOAD="+dir+"/faultio.so", "FAULTIO_MATCH="+s.DataDir+"/member/kv", "FAULTIO_OP=write,fsync",
		"FAULTIO_NTH=1", "FAULTIO_STICKY=1", "FAULTIO_DELAY_MS=600000", "FAULTIO_ARM="+dir+"/hung")
	a, b, hung := start(t, cluster)
	harness.WriteFile(t, dir+"/hung", "", 0o600)
	harness.Must(t, churn(a, b))
	harness.Await(t, "the warning", func() bool { return strings.Contains(hung.Log(), "raising no alarm") })

	// The size stays above the quota after the disk has recovered.
	harness.Must(t, os.Remove(dir+"/hung"))
	harness.Must(t, hung.put(nil))
	hung.compact()
	if size := must(hung, hung.admin.Status, &pb.StatusRequest{}).DbSize; size < quota {
		t.Fatalf("the size is only %d bytes", size)
	}
	// A restarted member has no verdict yet, so its first write waits for one.
	hung.Kill()
	hung.Restart(t)
	harness.Must(t, hung.put(nil))
	hung.Etcdctl("lock", "name", "true").Expect(t, 0, "")
	if alarms := a.alarms(); len(alarms) > 0 {
		t.Fatal(alarms)
	}
}

func TestFullClusterRaisesAlarm(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(a, b *harness.Server){
		"equal quotas":                func(a, b *harness.Server) {},
		"the quota of another member": func(a, b *harness.Server) { a.AddArgs("--quota-backend-bytes=-1") },
		"beside etcd":                 func(a, b *harness.Server) { b.SetBinary(harness.Tool(t, "etcd")); b.SetArgs() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := newCluster(t)
			prepare(cluster.Members[0], cluster.Members[1])
			a, _, down := start(t, cluster)
			down.Kill()
			var err error
			harness.Await(t, "a refused put", func() bool {
				for i := 0; i < 4 && err == nil; i++ {
					err = a.put(make([]byte, valueBytes))
				}
				return err != nil
			})
			requireNoSpace(t, a, err)
		})
	}
}
