package minority

import (
	"context"
	"math"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

func TestFailedSnapshotsBackOff(t *testing.T) {
	t.Parallel()
	const failures, firstPause = 4, 500 * time.Millisecond
	args := []string{"--snapshot-count=10", "--snapshot-catchup-entries=5", "--heartbeat-interval=20"}
	cluster := harness.StartCluster(t, harness.Options{Args: args}, "")
	sender := cluster.Members[0]
	// The leader frees its log in steps of 256 flushed entries.
	harness.Must(t, call(t, sender, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		for i := 0; i < 300 && err == nil; i++ {
			_, err = pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("key")})
		}
		if err == nil {
			_, err = pb.NewMaintenanceClient(conn).Hash(t.Context(), &pb.HashRequest{})
		}
		return err
	}))

	learner := cluster.Join("")
	var attempts atomic.Int64
	var firstAttempt atomic.Pointer[time.Time]
	cluster.FilterPeerRequests(learner, func(r *http.Request) bool {
		if r.URL.Path != "/raft/snapshot" {
			return false
		}
		now := time.Now()
		firstAttempt.CompareAndSwap(nil, &now)
		return attempts.Add(1) <= failures
	})
	harness.Must(t, call(t, sender, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewClusterClient(conn).MemberAdd(ctx,
			&pb.MemberAddRequest{PeerURLs: []string{learner.PeerURL}, IsLearner: true})
		return err
	}))
	harness.Must(t, learner.Launch())
	harness.Await(t, "an attempt that is not blocked", func() bool { return attempts.Load() > failures })

	// The learner's first connection may end one pause early.
	elapsed := time.Since(*firstAttempt.Load())
	if allowed := 2 + int64(math.Log2(1+float64(elapsed)/float64(firstPause))); attempts.Load() > allowed {
		t.Fatalf("the leader made %d attempts in %v; want at most %d", attempts.Load(), elapsed, allowed)
	}
	harness.Await(t, "the learner has caught up", func() bool {
		return statusOf(t, learner).GetHeader().GetRevision() > 300
	})
}
