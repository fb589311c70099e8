package api

// Tests of --redirect-clients, with a member that loses its peers but keeps its clients.

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"chorad.tests/api/harness"
)

// startWithPartition returns a function that cuts the first member off, or reconnects it.
func startWithPartition(t *testing.T, args ...string) (*harness.Cluster, func(on bool)) {
	cluster, proxies := proxiedCluster(t, 0, args...)
	mustCall(t)(nil, cluster.Run())
	id := memberID(t, cluster.Members[0])
	return cluster, func(on bool) {
		for i, p := range proxies {
			p.stop()
			p.blocked.Store(0)
			if on {
				p.blocked.Store(id)
			}
			if !on || i > 0 {
				p.start(t)
			}
		}
	}
}

// bareConn sends none of the Go client's metadata, like Python's etcd3.
func bareConn(t *testing.T, s *harness.Server) *grpc.ClientConn {
	conn, err := grpc.NewClient(s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	mustCall(t)(nil, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func awaitServingStatus(t *testing.T, s *harness.Server,
	want healthpb.HealthCheckResponse_ServingStatus) {
	t.Helper()
	stream, err := healthpb.NewHealthClient(bareConn(t, s)).Watch(timeout(t),
		&healthpb.HealthCheckRequest{})
	var response *healthpb.HealthCheckResponse
	for err == nil && response.GetStatus() != want {
		response, err = stream.Recv()
	}
	if err != nil {
		t.Fatalf("%s does not report %v: %v", s.Name, want, err)
	}
}

func nextWatchResponse(t *testing.T, events clientv3.WatchChan) clientv3.WatchResponse {
	t.Helper()
	select {
	case response, open := <-events:
		if !open || response.Err() != nil {
			t.Fatalf("the watch has ended: %v", response.Err())
		}
		return response
	case <-timeout(t).Done():
		t.Fatal("the watch is silent")
		return clientv3.WatchResponse{}
	}
}

func TestRedirectMovesClients(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t)
	member, must := cluster.Members[0], mustCall(t)
	client := httpClient(t, member)
	idle := client.Watch(t.Context(), "idle")
	busy := client.Watch(t.Context(), "key")
	var revision int64
	for range 3 {
		putOfSize(t, client, 1)
		revision = nextWatchResponse(t, busy).Header.Revision
	}
	must(client.Compact(timeout(t), revision))
	lease, err := client.Grant(timeout(t), 20)
	must(nil, err)
	renewals, err := client.KeepAlive(t.Context(), lease.ID)
	must(<-renewals, err)

	// The streams stay at the member.
	client.SetEndpoints(cluster.Endpoints()...)
	cut(true)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_NOT_SERVING)
	for version := int64(4); version < 20; version++ {
		putOfSize(t, client, 1)
		must(client.Get(timeout(t), "key"))
		must(client.TimeToLive(timeout(t), lease.ID))
		must(client.MemberList(timeout(t)))
		if got := nextWatchResponse(t, busy).Events; len(got) != 1 || got[0].Kv.Version != version {
			t.Fatalf("the watch got %v instead of version %d", got, version)
		}
	}
	if response := nextWatchResponse(t, idle); !response.IsProgressNotify() {
		t.Errorf("the watch that was idle since before the compaction got %v", response)
	}
	must(client.Put(timeout(t), "idle", ""))
	if response := nextWatchResponse(t, idle); len(response.Events) != 1 {
		t.Errorf("the idle watch got %v", response)
	}
	if <-renewals == nil {
		t.Error("the lease is not renewed")
	}
	cut(false)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_SERVING)
}

// failedPutAttempts returns how many calls the member gets for a put that times out.
func failedPutAttempts(t *testing.T, s *harness.Server, limit time.Duration) float64 {
	t.Helper()
	const started = `grpc_server_started_total{grpc_method="Put"`
	before := overloadMetric(t, s, started)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := httpClient(t, s).Put(ctx, "refused", "")
	if deadline, _ := ctx.Deadline(); err == nil || time.Now().Before(deadline) {
		t.Fatalf("the put at %s did not time out: %v", s.Name, err)
	}
	return overloadMetric(t, s, started) - before
}

func TestRedirectKeepsOtherClients(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t)
	member, must := cluster.Members[0], mustCall(t)
	client := httpClient(t, member)
	must(client.Put(timeout(t), "old", ""))
	unchanged := client.Watch(t.Context(), "old")
	resumed := client.Watch(t.Context(), "key")
	ctx, cancel := context.WithTimeout(t.Context(), 3*harness.Patience())
	defer cancel()
	bare, err := pb.NewWatchClient(bareConn(t, member)).Watch(ctx)
	must(nil, err)
	must(nil, bare.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("key")}}}))
	must(bare.Recv())

	cut(true)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_NOT_SERVING)
	stale := clientv3.WithSerializable()
	must(client.Status(ctx, member.Endpoint))
	must(client.Get(ctx, "key", stale))
	must(client.Txn(ctx).Then(clientv3.OpGet("key", stale)).Commit())
	must(client.MemberList(ctx, stale))
	must(client.Leases(ctx))
	if n := failedPutAttempts(t, member, 3*time.Second); n < 2 || n > 30 {
		t.Errorf("a client with one endpoint made %v attempts in 3 s", n)
	}

	putOfSize(t, httpClient(t, cluster.Members[1]), 1)
	cut(false)
	if response, err := bare.Recv(); len(response.GetEvents()) != 1 {
		t.Errorf("the watch of another client got %v, %v", response, err)
	}
	if response := nextWatchResponse(t, resumed); len(response.Events) != 1 {
		t.Errorf("the watch of the Go client got %v", response)
	}
	if response := nextWatchResponse(t, unchanged); !response.IsProgressNotify() {
		t.Errorf("the watch of an unchanged key got %v", response)
	}
	if response, err := client.Get(ctx, "refused"); err != nil || response.Count != 0 {
		t.Errorf("a read of the refused put got %v, %v", response, err)
	}
}

func TestRedirectCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t, "--redirect-clients=false")
	member := cluster.Members[0]
	// This watch ends later than the redirection would begin.
	strict := httpClient(t, member).Watch(clientv3.WithRequireLeader(timeout(t)), "key")
	cut(true)
	<-strict
	if n := failedPutAttempts(t, member, 3*time.Second); n != 1 {
		t.Errorf("the client made %v attempts", n)
	}
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_SERVING)
}
