package startup

// Equivalents of helpers in the root folder that only this package needs.

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// busy writes to the members until stop is called, which returns the duration of
// the longest write. No write may fail, except on etcd, which loses writes that
// are forwarded during a leadership transfer.
func busy(t *testing.T, members []*harness.Server) (stop func() time.Duration) {
	t.Helper()
	var group sync.WaitGroup
	var longest atomic.Int64
	ctx, cancel := context.WithCancel(context.Background())
	for i := range 3 * len(members) {
		client := harness.NewClient(t, members[i%len(members)])
		key := fmt.Sprint("busy", i)
		if _, err := client.Put(harness.Context(t), key, ""); err != nil {
			t.Fatal(err)
		}
		group.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				begin := time.Now()
				_, err := client.Put(harness.Context(t), key, fmt.Sprint(n))
				if err != nil && members[0].IsChorad() {
					t.Errorf("write %d: %v", n, err)
				}
				took := int64(time.Since(begin))
				for known := longest.Load(); took > known &&
					!longest.CompareAndSwap(known, took); {
					known = longest.Load()
				}
				time.Sleep(harness.Size(2*time.Millisecond, 0))
			}
		})
	}
	return func() time.Duration {
		cancel()
		group.Wait()
		return time.Duration(longest.Load())
	}
}

// alarmed waits for the alarm on that member; 0: on any.
func alarmed(t *testing.T, cluster *harness.Cluster, id uint64) {
	t.Helper()
	var got *pb.AlarmResponse
	if !harness.Eventually(harness.Patience(), func() bool {
		client := harness.NewClient(t, cluster.Members[0])
		defer client.Close()
		list, err := client.AlarmList(harness.Context(t))
		got = (*pb.AlarmResponse)(list)
		return err == nil && len(got.Alarms) == 1 &&
			got.Alarms[0].Alarm == pb.AlarmType_CORRUPT &&
			(id == 0 || got.Alarms[0].MemberID == id)
	}) {
		t.Errorf("alarms %v, member %d is corrupt", got, id)
	}
	_, err := harness.NewClient(t, cluster.Members[0]).Put(harness.Context(t), "key", "")
	if err == nil || !strings.Contains(err.Error(), "corrupt cluster") {
		t.Errorf("a put to a corrupt cluster: %v", err)
	}
}

// sameRevision waits until all members have applied what was written before.
func sameRevision(t *testing.T, cluster *harness.Cluster) (revision int64) {
	t.Helper()
	for _, s := range cluster.Members {
		got, err := harness.NewClient(t, s).Get(harness.Context(t), "key")
		harness.MustCall(t)(got, err)
		revision = got.Header.Revision
	}
	return revision
}

// addedMember adds one more member: a learner, then a voter.
func addedMember(t *testing.T, cluster *harness.Cluster, at *harness.Server,
	binary string) *harness.Server {
	t.Helper()
	client := harness.NewClient(t, at)
	s := cluster.Join(binary)
	var added *clientv3.MemberAddResponse
	var err error
	if !harness.Eventually(harness.Patience(), func() bool {
		added, err = client.MemberAddAsLearner(harness.Context(t), []string{s.PeerURL})
		return err == nil
	}) {
		t.Fatalf("%s adds %s: %v", harness.KindOf(at), harness.KindOf(s), err)
	}
	if err := s.Launch(); err != nil {
		t.Fatal(err)
	}
	// The promotion fails until the learner has caught up. Before it starts, it can wait
	// 10 seconds for each of two responses from a member that is paused.
	if !harness.Eventually(3*harness.Patience(), func() bool {
		_, err = client.MemberPromote(harness.Context(t), added.Member.ID)
		return err == nil
	}) {
		t.Fatalf("%s promotes %s: %v\n%s", harness.KindOf(at), harness.KindOf(s), err,
			s.LogTail(50))
	}
	if err := s.WaitReady(); err != nil {
		t.Fatalf("%s: %v\n%s", harness.KindOf(s), err, s.LogTail(20))
	}
	return s
}
