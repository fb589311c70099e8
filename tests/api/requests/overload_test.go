package requests

// A cluster with a small memory budget stays bounded and fair under overload.

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"chorad.tests/api/harness"
)

func overloadAwaitEmpty(t *testing.T, s *harness.Server) {
	t.Helper()
	for _, name := range []string{"chorad_memory_budget_used_bytes",
		"chorad_overload_throttled_connections", "chorad_overload_queued_proposals"} {
		harness.AwaitMetricSum(t, s, name, func(v float64) bool { return v == 0 })
	}
}

// overloadAnonymous is the memory that the kernel cannot reclaim, in MiB.
func overloadAnonymous(s *harness.Server) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
	_, rest, _ := strings.Cut(string(text), "RssAnon:")
	var kB int
	_, _ = fmt.Sscan(rest, &kB)
	return kB >> 10
}

func overloadDialMany(t *testing.T, s *harness.Server, n int) []*grpc.ClientConn {
	t.Helper()
	conns := make([]*grpc.ClientConn, n)
	for i := range conns {
		conns[i] = harness.DialWithoutRetries(t, s)
	}
	return conns
}

// overloadPuts sends all puts at once, and closes the channel when all have ended.
func overloadPuts(ctx context.Context, conns []*grpc.ClientConn, each, size int) <-chan error {
	put := &pb.PutRequest{Key: []byte("heavy"), Value: make([]byte, size)}
	failures := make(chan error, len(conns)*each)
	var group sync.WaitGroup
	for i := range len(conns) * each {
		group.Go(func() {
			if _, err := pb.NewKVClient(conns[i%len(conns)]).Put(ctx, put); err != nil {
				failures <- err
			}
		})
	}
	go func() { group.Wait(); close(failures) }()
	return failures
}

// Not parallel: the load would starve other tests' clusters.
func TestOverloadStaysBounded(t *testing.T) {
	electionMS, ttl := 10000, harness.TimeLimit(10*time.Second)
	if harness.Timing() {
		electionMS = 3000
	}
	cluster := harness.NewCluster(t, harness.Options{Args: []string{
		"--memory-budget-megabytes=32", fmt.Sprint("--election-timeout=", electionMS)}}, harness.ThreeMembers...)
	// The backlog depends on the time that real syncs take.
	for _, m := range cluster.Members {
		m.DataDir = harness.Disk(t) + "/data"
	}
	harness.Must(t, cluster.Run())
	lead := harness.Leader(t, cluster)
	ctx, cancel := context.WithTimeout(t.Context(), 6*harness.Patience())
	defer cancel()
	conns := overloadDialMany(t, lead, 200)
	light := pb.NewKVClient(harness.DialWithoutRetries(t, cluster.Others(lead)[0]))
	leases := pb.NewLeaseClient(harness.DialWithoutRetries(t, lead))
	lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(ttl.Seconds())})
	if err != nil {
		t.Fatal(err)
	}
	renewals, err := leases.LeaseKeepAlive(ctx)
	if err != nil {
		t.Fatal(err)
	}

	go func() {
		for renewals.Send(&pb.LeaseKeepAliveRequest{ID: lease.ID}) == nil {
			_, _ = renewals.Recv()
			time.Sleep(100 * time.Millisecond)
		}
	}()

	// 240 MB at once. Each request fills one frame, so none is split.
	failures := overloadPuts(ctx, conns, 80, 15000)
	var throttled, used float64
	var memory int
	for done := false; !done; {
		select {
		case err, failed := <-failures:
			if done = !failed; failed {
				t.Fatal(err)
			}
		case <-time.After(20 * time.Millisecond):
		}
		// This fails if the lease has expired.
		put, err := light.Put(ctx, &pb.PutRequest{Key: []byte("light"), Lease: lease.ID})
		if err != nil || put.Header.RaftTerm != lease.Header.RaftTerm {
			t.Fatal("the light client's put failed, or the term changed:", put, err)
		}
		throttled = max(throttled, harness.MetricSum(t, lead, "chorad_overload_throttled_connections"))
		used = max(used, harness.MetricSum(t, lead, "chorad_memory_budget_used_bytes"))
		for _, m := range cluster.Members {
			memory = max(memory, overloadAnonymous(m))
		}
	}
	t.Logf("at most %g throttled connections, %.0f MiB of budget, %d MiB of memory", throttled, used/(1<<20), memory)
	if used > 32<<20 || (memory > 400 && !harness.Sanitized()) {
		t.Error("the memory is not bounded")
	}
	cancel()
	overloadAwaitEmpty(t, lead)
}

// Without a quorum nothing finishes, so the state of each request is known.
func TestOverloadDropsAndReleases(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{
		"--memory-budget-megabytes=512", "--election-timeout=5000"}}, harness.ThreeMembers...)
	lead := harness.Leader(t, cluster)
	for _, m := range cluster.Others(lead) {
		m.Kill()
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// Large puts keep the window full. Two proposals per second pass it anyway, which
	// is as fast as large ones arrive on a busy machine. So small puts form the queue.
	conns := []*grpc.ClientConn{harness.DialWithoutRetries(t, lead)}
	// Each of at most eight shards has its own window, and only one of them is full.
	small := overloadDialMany(t, lead, 16)
	var client sync.WaitGroup
	client.Go(func() {
		for ctx.Err() == nil {
			for range overloadPuts(ctx, conns, 10, 1<<20) {
			}
		}
	})
	harness.AwaitMetricSum(t, lead, "chorad_overload_queued_proposals", func(v float64) bool {
		if v < 50 {
			overloadPuts(ctx, small, 4, 1)
		}
		return v >= 50
	})
	cancel()
	client.Wait()
	harness.AwaitMetricSum(t, lead, "chorad_overload_dropped_total", func(v float64) bool { return v >= 4 })
	overloadAwaitEmpty(t, lead)
}

func TestOverloadStalledClients(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--memory-budget-megabytes=4"}})
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	value := strings.Repeat("v", 1<<20)

	t.Run("half-sent bodies", func(t *testing.T) {
		// At least two for each of at most eight shards.
		for range 16 {
			conn, err := net.Dial("tcp", harness.ClientAddress(s))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			go fmt.Fprintf(conn, "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n%990000s", "")
		}
		harness.AwaitMetricSum(t, s, `chorad_memory_budget_used_bytes{state="reserved`, func(v float64) bool { return v > 0 })
		ctx, cancel := context.WithTimeout(t.Context(), 4*harness.Patience())
		defer cancel()
		failures := overloadPuts(ctx, []*grpc.ClientConn{harness.DialWithoutRetries(t, s)}, 1, len(value))
		body := fmt.Sprintf(`{"key":"YQ==","value":%q}`, base64.StdEncoding.EncodeToString([]byte(value)))
		response, err := s.HTTP(4*harness.Patience()).Post("http://"+harness.ClientAddress(s)+"/v3/kv/put", "", strings.NewReader(body))
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatal(response, err)
		}
		response.Body.Close()
		if err := <-failures; err != nil {
			t.Fatal(err)
		}
		harness.AwaitMetricSum(t, s, "chorad_overload_closed_connections_total", func(v float64) bool { return v > 0 })
	})

	// watch opens streams with 56 KB of that metadata, until one fails.
	watch := func(t *testing.T, name string) error {
		watches := pb.NewWatchClient(harness.DialWithoutRetries(t, s))
		ctx := metadata.AppendToOutgoingContext(harness.Context(t), name, strings.Repeat("m", 56000))
		for range 200 {
			stream, err := watches.Watch(ctx)
			if err == nil {
				_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
					CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}})
				_, err = stream.Recv()
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	t.Run("unused metadata is freed", func(t *testing.T) {
		if err := watch(t, "other"); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("tokens count", func(t *testing.T) {
		if err := watch(t, "token"); status.Convert(err).Message() != "etcdserver: too many requests" {
			t.Fatal(err)
		}
		if _, err := client.Put(harness.Context(t), "large", value); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("incomplete requests are refused", func(t *testing.T) {
		h := harness.DialH2(t, s.Endpoint)
		before := harness.MetricSum(t, s, "chorad_overload_refused_total")
		for i := range uint32(3000) {
			h.Open(2*i+1, false, harness.GRPCHeaders("/etcdserverpb.KV/Put"))
		}
		if outcome := h.Await(1, harness.Patience()); !strings.Contains(outcome.String(), "too many requests") {
			t.Fatal(outcome)
		}
		harness.AwaitMetricSum(t, s, "chorad_overload_refused_total", func(v float64) bool { return v > before })
	})
	t.Run("unread responses", func(t *testing.T) {
		overloadAwaitEmpty(t, s)
		harness.Succeeds(client.Put(harness.Context(t), "large", value[:60000]))
		h := harness.DialH2(t, s.Endpoint)
		// Up to 64 KiB, the response to a transaction that writes is built whole.
		request, err := proto.Marshal(&pb.TxnRequest{Success: []*pb.RequestOp{largePut("small", "", 0),
			{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("large")}}}}})
		if err != nil {
			t.Fatal(err)
		}
		before := harness.MetricSum(t, s, "chorad_overload_closed_connections_total")
		for i := range uint32(300) {
			h.Open(2*i+1, false, harness.GRPCHeaders("/etcdserverpb.KV/Txn"))
			_ = h.Framer.WriteData(2*i+1, true, harness.Message(0, request))
		}
		harness.AwaitMetricSum(t, s, "chorad_overload_closed_connections_total", func(v float64) bool { return v > before })
	})
	client.Close()
	overloadAwaitEmpty(t, s)
}
