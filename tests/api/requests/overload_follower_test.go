package requests

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// The backlog of a follower limits the write rate only while the quorum needs that follower.
func TestOverloadFollowsQuorum(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "kv", time.Hour, "--election-timeout=10000")
	first := harness.Leader(t, cluster)
	others := cluster.Others(first)
	healthy, lagging := others[0], others[1]
	put := func(s *harness.Server, size int) {
		t.Helper()
		conn := harness.DialWithoutRetries(t, s)
		defer conn.Close()
		request := &pb.PutRequest{Key: []byte("key"), Value: make([]byte, size)}
		if _, err := pb.NewKVClient(conn).Put(harness.Context(t), request); err != nil {
			t.Fatal(err)
		}
	}
	isLimited := func(s *harness.Server) bool {
		const name = "chorad_overload_rate_limited_bytes_total"
		before := harness.MetricSum(t, s, name)
		put(s, 10)
		return harness.MetricSum(t, s, name) > before
	}

	slow(lagging, true)
	for range 40 {
		put(first, 1<<20)
	}
	// After a flush, a member's own backlog cannot explain a limit.
	for _, s := range cluster.Others(lagging) {
		harness.FlushStore(t, harness.DialWithoutRetries(t, s))
	}
	harness.Await(t, "the lagging follower limits its own clients", func() bool { return isLimited(lagging) })
	harness.Await(t, "the quorum writes at the full rate", func() bool {
		return !isLimited(first) && !isLimited(healthy)
	})

	healthy.Kill()
	harness.Await(t, "the leader slows down for a follower that it needs", func() bool { return isLimited(first) })
}
