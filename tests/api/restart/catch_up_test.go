// Package restart tests what a member serves between its startup and its first read barrier.
package restart

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

// A member with this flag looks for a leader for longer than a test lasts.
const patientFlag = "--election-timeout=50000"

var (
	key       = []byte("key")
	localRead = &pb.RangeRequest{Key: key, Serializable: true}
)

func limited(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

func patient(t *testing.T) context.Context { return limited(t, harness.Patience()) }

// launch starts the member, and connects without a client library as soon as it listens.
func launch(t *testing.T, s *harness.Server) *grpc.ClientConn {
	t.Helper()
	harness.Must(t, s.Launch())
	for end := time.Now().Add(harness.Patience()); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if socket, err := net.Dial("tcp", s.Endpoint); err == nil {
			socket.Close()
			break
		}
	}
	return connect(t, s)
}

func connect(t *testing.T, s *harness.Server) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+s.Endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry())
	harness.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func put(t *testing.T, s *harness.Server, value string) {
	t.Helper()
	kv := pb.NewKVClient(connect(t, s))
	harness.Await(t, "a put", func() bool {
		_, err := kv.Put(patient(t), &pb.PutRequest{Key: key, Value: []byte(value)})
		return err == nil
	})
}

// outdated returns a stopped member that has the value "old", and the others, which have "new".
func outdated(t *testing.T) (*harness.Server, []*harness.Server) {
	t.Helper()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--bcrypt-cost=4"}}, "", "", "")
	s, others := cluster.Members[0], cluster.Members[1:]
	put(t, s, "old")
	s.Shutdown(t)
	put(t, others[0], "new")
	return s, others
}

func signal(t *testing.T, members []*harness.Server, signal syscall.Signal) {
	t.Helper()
	for _, s := range members {
		harness.Must(t, s.Signal(signal))
	}
}

func kill(members []*harness.Server) {
	for _, s := range members {
		s.Kill()
	}
}

func watch(ctx context.Context, conn *grpc.ClientConn) (*pb.WatchResponse, error) {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	// Recv reports the error of a stream that has failed.
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: key}}})
	return stream.Recv()
}

func post(t *testing.T, url, body string) string {
	client := http.Client{Timeout: harness.Patience()}
	response, err := client.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Error(err)
	}
	return string(text)
}

// requireWaiting also gives earlier calls the time to reach the member.
func requireWaiting(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	got, err := pb.NewKVClient(conn).Range(limited(t, 300*time.Millisecond), localRead)
	if status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a read does not wait: %v, %v", got, err)
	}
}

func TestCallsWaitForCatchUp(t *testing.T) {
	t.Parallel()
	s, others := outdated(t)
	console := fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])
	s.AddArgs(patientFlag, "--listen-console-urls", console)
	signal(t, others, syscall.SIGSTOP)
	conn := launch(t, s)
	requireWaiting(t, conn)
	var clients sync.WaitGroup
	defer clients.Wait()
	for name, ctx := range map[string]context.Context{"plain": patient(t),
		"requiring a leader": metadata.AppendToOutgoingContext(patient(t), "hasleader", "true")} {
		clients.Go(func() {
			if got, err := pb.NewKVClient(conn).Range(ctx, localRead); err != nil || string(got.Kvs[0].Value) != "new" {
				t.Errorf("read, %s: %v, %v", name, got, err)
			}
		})
		clients.Go(func() {
			if got, err := watch(ctx, conn); err != nil || got.Header.Revision < 3 {
				t.Errorf("watch, %s: %v, %v", name, got, err)
			}
		})
	}
	for url, exchange := range map[string][2]string{
		s.ClientURL + "/v3/kv/range": {`{"key":"a2V5","serializable":true}`, `"bmV3"`},
		console + "/console/v1/tree": {`{"values":10}`, `"new"`},
	} {
		clients.Go(func() {
			if got := post(t, url, exchange[0]); !strings.Contains(got, exchange[1]) {
				t.Errorf("%s: %s", url, got)
			}
		})
	}
	requireWaiting(t, conn)
	signal(t, others, syscall.SIGCONT)
}

func TestShutdownEndsWaitingCalls(t *testing.T) {
	t.Parallel()
	s, others := outdated(t)
	kill(others)
	console := fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])
	s.AddArgs(patientFlag, "--listen-console-urls", console)
	conn := launch(t, s)
	requireWaiting(t, conn)
	var clients sync.WaitGroup
	defer clients.Wait()
	clients.Go(func() {
		if got, err := pb.NewKVClient(conn).Range(patient(t), localRead); status.Code(err) != codes.Unavailable {
			t.Errorf("read: %v, %v", got, err)
		}
	})
	clients.Go(func() { post(t, console+"/console/v1/tree", "{}") })
	requireWaiting(t, conn)
	s.Shutdown(t)
}

// requireLocalCalls makes the calls that need no quorum.
func requireLocalCalls(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	ctx, kv, maintenance := patient(t), pb.NewKVClient(conn), pb.NewMaintenanceClient(conn)
	must := func(_ any, err error) {
		t.Helper()
		harness.Must(t, err)
	}
	if got, err := kv.Range(ctx, localRead); err != nil || string(got.Kvs[0].Value) != "old" {
		t.Fatalf("read: %v, %v", got, err)
	}
	must(maintenance.Status(ctx, &pb.StatusRequest{}))
	must(maintenance.Hash(ctx, &pb.HashRequest{}))
	must(maintenance.HashKV(ctx, &pb.HashKVRequest{}))
	must(maintenance.Defragment(ctx, &pb.DefragmentRequest{}))
	must(pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{}))
	must(pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{}))
	keys, err := kv.RangeStream(ctx, localRead)
	harness.Must(t, err)
	must(keys.Recv())
	snapshot, err := maintenance.Snapshot(ctx, &pb.SnapshotRequest{})
	harness.Must(t, err)
	must(snapshot.Recv())
}

// Authentication is enabled while the member is down.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	s, others := outdated(t)
	for _, line := range []string{"user add root:secret", "user grant-role root root", "auth enable"} {
		others[0].Etcdctl(strings.Fields(line)...).Expect(t, 0, "")
	}
	kill(others)
	conn := launch(t, s)
	requireLocalCalls(t, conn)
	var clients sync.WaitGroup
	defer clients.Wait()
	clients.Go(func() {
		if got, err := watch(limited(t, 2*harness.Patience()), conn); err != nil || !got.Canceled {
			t.Errorf("a watch without credentials is not canceled: %v, %v", got, err)
		}
	})
	strict := metadata.AppendToOutgoingContext(patient(t), "hasleader", "true")
	if _, err := watch(strict, conn); rpctypes.Error(err) != rpctypes.ErrNoLeader {
		t.Errorf("a watch that requires a leader: %v", err)
	}
	if _, err := pb.NewKVClient(conn).Put(patient(t), &pb.PutRequest{Key: key}); rpctypes.Error(err) != rpctypes.ErrTimeout {
		t.Errorf("put: %v", err)
	}
	for _, other := range others {
		harness.Must(t, other.Launch())
	}
}

// The Go client retries a write after this refusal, but not after "request timed out".
func TestWriteWithoutQuorumIsRedirected(t *testing.T) {
	t.Parallel()
	s, others := outdated(t)
	kill(others)
	s.AddArgs("--heartbeat-interval=50", "--election-timeout=300")
	// The hold time depends on the deadline, so the call has none.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	defer time.AfterFunc(2*harness.Patience(), cancel).Stop()
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataClientAPIVersionKey, "3.7")
	conn := launch(t, s)
	// This read waits until the member has given up finding a leader.
	_, err := pb.NewKVClient(conn).Range(patient(t), localRead)
	harness.Must(t, err)
	_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: key})
	if status.Convert(err).Message() != "there is no connection available" {
		t.Errorf("put: %v", err)
	}
}

// The member neither counts as cut off nor catches up for as long as the test lasts.
func TestStartingMemberRedirectsGoClients(t *testing.T) {
	t.Parallel()
	s, others := outdated(t)
	kill(others)
	s.AddArgs(patientFlag)
	conn := launch(t, s)
	ctx := metadata.AppendToOutgoingContext(patient(t), rpctypes.MetadataClientAPIVersionKey, "3.7")
	_, putErr := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: key})
	_, readErr := pb.NewKVClient(conn).Range(ctx, localRead)
	_, listErr := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
	_, watchErr := watch(ctx, conn)
	for name, err := range map[string]error{"put": putErr, "read": readErr, "member list": listErr, "watch": watchErr} {
		if status.Convert(err).Message() != "there is no connection available" {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The last write is in the WAL, but the commit index that covers it is not.
func TestSoleMemberServesItsLastWrite(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{DataDir: harness.Disk(t) + "/data",
		Args: []string{"--backend-batch-interval=1h"}})
	kv := pb.NewKVClient(connect(t, s))
	for round := range 3 {
		var last *pb.PutResponse
		for range 20 {
			var err error
			last, err = kv.Put(patient(t), &pb.PutRequest{Key: key, Value: make([]byte, 100<<10)})
			harness.Must(t, err)
		}
		s.Kill()
		kv = pb.NewKVClient(launch(t, s))
		got, err := kv.Range(patient(t), localRead)
		if err != nil || got.Header.Revision != last.Header.Revision {
			t.Fatalf("round %d: want revision %d, got %v, %v", round, last.Header.Revision, got.GetHeader(), err)
		}
	}
}
