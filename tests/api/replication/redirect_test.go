package replication

// Tests of --redirect-clients, with a member that loses its peers or its disk but keeps its
// clients.

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

// startWithPartition returns a function that cuts the first member off, or reconnects it.
func startWithPartition(t *testing.T, args ...string) (*harness.Cluster, func(on bool)) {
	cluster, proxies := proxiedCluster(t, 0, args...)
	harness.Must(t, cluster.Run())
	return cluster, harness.Partition(t, proxies, harness.MemberID(t, cluster.Members[0]))
}

// bareConn sends none of the Go client's metadata, like Python's etcd3.
func bareConn(t *testing.T, s *harness.Server) *grpc.ClientConn {
	conn, err := grpc.NewClient(s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func awaitServingStatus(t *testing.T, s *harness.Server,
	want healthpb.HealthCheckResponse_ServingStatus) {
	t.Helper()
	stream, err := healthpb.NewHealthClient(bareConn(t, s)).Watch(harness.Context(t),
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
	case <-harness.Context(t).Done():
		t.Fatal("the watch is silent")
		return clientv3.WatchResponse{}
	}
}

// openRawWatch returns a watch stream that is not resumed when it ends.
func openRawWatch(t *testing.T, conn *grpc.ClientConn, key string) pb.Watch_WatchClient {
	t.Helper()
	must := harness.MustCall(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*harness.Patience())
	t.Cleanup(cancel)
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	must(nil, err)
	must(nil, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}))
	must(stream.Recv())
	return stream
}

func expectRawEvent(t *testing.T, name string, stream pb.Watch_WatchClient) {
	t.Helper()
	if response, err := stream.Recv(); len(response.GetEvents()) != 1 {
		t.Errorf("%s got %v, %v", name, response, err)
	}
}

// With these flags, an outage is long after 6 s.
var shortElections = []string{"--heartbeat-interval=50", "--election-timeout=300"}

func TestRedirectMovesClients(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t, shortElections...)
	member, must := cluster.Members[0], harness.MustCall(t)
	client := harness.NewClient(t, member)
	events := client.Watch(t.Context(), "key")
	lease, err := client.Grant(harness.Context(t), 20)
	must(nil, err)
	renewals, err := client.KeepAlive(t.Context(), lease.ID)
	must(<-renewals, err)

	// The streams stay at the member.
	client.SetEndpoints(cluster.Endpoints()...)
	cut(true)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_NOT_SERVING)
	const puts = 6
	for range puts {
		putOfSize(t, client, 1)
		must(client.Get(harness.Context(t), "key"))
	}
	must(client.TimeToLive(harness.Context(t), lease.ID))
	must(client.MemberList(harness.Context(t)))
	must(client.KeepAliveOnce(harness.Context(t), lease.ID))
	for version := int64(0); version < puts; {
		response := nextWatchResponse(t, events)
		if len(response.Events) == 0 {
			t.Fatalf("the watch got a response without events: %v", response)
		}
		for _, event := range response.Events {
			if version++; event.Kv.Version != version {
				t.Fatalf("the watch got %v instead of version %d", event, version)
			}
		}
	}
	if <-renewals == nil {
		t.Error("the lease is not renewed")
	}
	cut(false)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_SERVING)
}

func TestRedirectEndsWatchesAfterLongOutage(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t, shortElections...)
	member := cluster.Members[0]
	client := harness.NewClient(t, member)
	putOfSize(t, client, 1)
	harness.MustCall(t)(client.Put(harness.Context(t), "other", ""))
	resumed := client.Watch(t.Context(), "key")
	ended := openRawWatch(t, client.ActiveConnection(), "key")
	bare := openRawWatch(t, bareConn(t, member), "key")

	cut(true)
	if response, err := ended.Recv(); !errors.Is(err, rpctypes.ErrGRPCStopped) {
		t.Errorf("the stream of the Go client got %v, %v", response, err)
	}
	putOfSize(t, harness.NewClient(t, cluster.Members[1]), 1)
	cut(false)
	expectRawEvent(t, "the watch of another client", bare)
	if response := nextWatchResponse(t, resumed); len(response.Events) != 1 {
		t.Errorf("the watch of a Go client with one endpoint got %v", response)
	}
}

// failedPutAttempts returns how many calls the member gets for a put that times out.
func failedPutAttempts(t *testing.T, s *harness.Server, limit time.Duration) float64 {
	t.Helper()
	const started = `grpc_server_started_total{grpc_method="Put"`
	before := harness.MetricSum(t, s, started)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := harness.NewClient(t, s).Put(ctx, "refused", "")
	if deadline, _ := ctx.Deadline(); err == nil || time.Now().Before(deadline) {
		t.Fatalf("the put at %s did not time out: %v", s.Name, err)
	}
	return harness.MetricSum(t, s, started) - before
}

func TestRedirectLeavesWatchesInShortOutage(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t)
	member, must := cluster.Members[0], harness.MustCall(t)
	client := harness.NewClient(t, member)
	old := openRawWatch(t, client.ActiveConnection(), "key")
	must(client.Put(harness.Context(t), "other", ""))
	put, err := client.Put(harness.Context(t), "other", "")
	must(nil, err)
	must(client.Compact(harness.Context(t), put.Header.Revision))

	cut(true)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_NOT_SERVING)
	fresh := openRawWatch(t, client.ActiveConnection(), "key")
	putOfSize(t, harness.NewClient(t, cluster.Members[1]), 1)
	cut(false)
	expectRawEvent(t, "the watch from before the outage", old)
	expectRawEvent(t, "the watch that began in the outage", fresh)
}

func TestRedirectHoldsCalls(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t, shortElections...)
	member, must := cluster.Members[0], harness.MustCall(t)
	client := harness.NewClient(t, member)
	cut(true)
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_NOT_SERVING)
	stale := clientv3.WithSerializable()
	must(client.Status(harness.Context(t), member.Endpoint))
	must(client.Get(harness.Context(t), "key", stale))
	must(client.Txn(harness.Context(t)).Then(clientv3.OpGet("key", stale)).Commit())
	must(client.MemberList(harness.Context(t), stale))
	must(client.Leases(harness.Context(t)))
	if n := failedPutAttempts(t, member, 3*time.Second); n < 2 || n > 42 {
		t.Errorf("a client with one endpoint made %v attempts in 3 s", n)
	}

	// Behind a proxy, each attempt may arrive on a new connection.
	const deadline, attempts = time.Minute, 100
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(),
		rpctypes.MetadataClientAPIVersionKey, "3.7"), deadline)
	defer cancel()
	kv := pb.NewKVClient(bareConn(t, member))
	for name, attempt := range map[string]func() (any, error){
		"read":  func() (any, error) { return kv.Range(ctx, &pb.RangeRequest{Key: []byte("key")}) },
		"write": func() (any, error) { return kv.Put(ctx, &pb.PutRequest{Key: []byte("refused")}) },
	} {
		began := time.Now()
		_, err := attempt()
		if held := time.Since(began); held < deadline/attempts ||
			status.Convert(err).Message() != "there is no connection available" {
			t.Errorf("an attempt to %s ended after %v with %v", name, held, err)
		}
	}

	cut(false)
	if response, err := client.Get(harness.Context(t), "refused"); err != nil || response.Count != 0 {
		t.Errorf("a read of the refused put got %v, %v", response, err)
	}
}

func TestRedirectServesWithHungDisk(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "wal", time.Hour)
	first, must := harness.Leader(t, cluster), harness.MustCall(t)
	member := cluster.Others(first)[0]
	client, writer := harness.NewClient(t, member), harness.NewClient(t, first)
	lease, err := client.Grant(harness.Context(t), 600)
	must(nil, err)
	slow(member, true)
	defer slow(member, false)
	putOfSize(t, writer, 1)
	awaitStatus(t, member, http.StatusServiceUnavailable, "/health", "/readyz")
	for range 400 {
		putOfSize(t, client, 1)
	}
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_NOT_SERVING)

	// The leader's window fills until the member can no longer accept writes.
	redirects := func() bool { return harness.MetricSum(t, member, "chorad_redirecting_clients") == 1 }
	for puts := 0; !harness.Eventually(250*time.Millisecond, redirects); puts++ {
		if puts == 32 {
			t.Fatal("the member accepts writes although the leader's window is full")
		}
		putOfSize(t, writer, 1<<20)
	}
	must(client.Get(harness.Context(t), "key", clientv3.WithKeysOnly()))
	for range 16 {
		putOfSize(t, writer, 1<<20)
	}
	if n := failedPutAttempts(t, member, 5*time.Second); n < 2 {
		t.Errorf("a put was not refused, but made %v attempts", n)
	}
	strict := clientv3.WithRequireLeader(harness.Context(t))
	must(client.KeepAliveOnce(strict, lease.ID))
	must(client.TimeToLive(strict, lease.ID))
	must(client.Get(strict, "key", clientv3.WithSerializable(), clientv3.WithKeysOnly()))
}

func TestRedirectCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	cluster, cut := startWithPartition(t, "--redirect-clients=false")
	member := cluster.Members[0]
	// This watch ends later than the redirection would begin.
	strict := harness.NewClient(t, member).Watch(clientv3.WithRequireLeader(harness.Context(t)), "key")
	cut(true)
	<-strict
	if n := failedPutAttempts(t, member, 3*time.Second); n != 1 {
		t.Errorf("the client made %v attempts", n)
	}
	awaitServingStatus(t, member, healthpb.HealthCheckResponse_SERVING)
}
