package doctor

// Tests that the doctor names a faulty client.

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

func clientFrom(t *testing.T, from, user string, endpoints ...string) *clientv3.Client {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Username: user, Password: "secret",
		DialTimeout: harness.Patience(), Logger: harness.QuietLogger,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", to)
		})}})
	harness.Must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// repeatCall makes the call succeed 10 × rounds times.
func repeatCall(t *testing.T, rounds int, call func(ctx context.Context) error) {
	var callers sync.WaitGroup
	for range 10 {
		callers.Go(func() {
			for range rounds {
				if !harness.Eventually(harness.Patience(), func() bool { return call(harness.Context(t)) == nil }) {
					t.Error("a call keeps failing")
					return
				}
			}
		})
	}
	callers.Wait()
}

func requireNoFaultyClient(t *testing.T, args ...string) {
	t.Helper()
	if d := harness.Diagnose(t, args...); d.Has(`^\w+ clients `) {
		t.Fatalf("a healthy client is named: %+v", d)
	}
}

func TestDoctorNamesLeakedLeases(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", "")
	args := []string{"--endpoints", cluster.Endpoints()[0]}
	fleet := clientFrom(t, "127.0.0.8", "", cluster.Endpoints()[0])
	repeatCall(t, 110, func(ctx context.Context) error {
		lease, err := fleet.Grant(ctx, 3600)
		if err == nil {
			_, err = fleet.Put(ctx, fmt.Sprint(lease.ID), "up", clientv3.WithLease(lease.ID))
		}
		return err
	})
	requireNoFaultyClient(t, args...)
	harness.RequireText(t, harness.RunChorad(t, harness.DoctorArgs(args...)...).Stdout,
		"For information:\n  In the last hour, the most leases were granted to the address 127.0.0.8")
	leaker := clientFrom(t, "127.0.0.7", "", cluster.Endpoints()[1:]...)
	repeatCall(t, 150, func(ctx context.Context) error {
		_, err := leaker.Grant(ctx, 3600)
		return err
	})
	harness.AwaitFinding(t, `warning clients : 15\d\d leases .* have no key\..* the address 127\.0\.0\.7 \(15\d\d\)`, args...)
}

func TestDoctorNamesAFailingSwap(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	value := strings.Repeat("x", 1e6)
	swap := func(from string, isExpected clientv3.Cmp) {
		client := clientFrom(t, from, "", s.Endpoint)
		repeatCall(t, 7, func(ctx context.Context) error {
			// The value is in the other branch, so that the store stays small.
			_, err := client.Txn(ctx).If(isExpected).Then(clientv3.OpPut("k", "v")).
				Else(clientv3.OpTxn([]clientv3.Cmp{isExpected}, []clientv3.Op{clientv3.OpPut("k", value)}, nil)).Commit()
			return err
		})
	}
	swap("127.0.0.8", clientv3.Compare(clientv3.Version("missing"), "=", 0))
	requireNoFaultyClient(t, "--endpoints", s.Endpoint)
	swap("127.0.0.7", clientv3.Compare(clientv3.Version("missing"), "=", 1))
	harness.AwaitFinding(t, `warning clients : .*changed no key came from the address 127\.0\.0\.7 \([78][\d.]+ MB\)\.`,
		"--endpoints", s.Endpoint)
}

func TestDoctorNamesWatchersOnlyForRoot(t *testing.T) {
	t.Parallel()
	const watchers = 10000
	s := harness.Start(t, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	admin := harness.NewClient(t, s)
	harness.MustCall(t)(admin.UserAdd(harness.Context(t), "leaker\x1b", "secret"))
	harness.MustCall(t)(admin.UserGrantRole(harness.Context(t), "leaker\x1b", "root"))
	harness.MustCall(t)(admin.UserAdd(harness.Context(t), "guest", "secret"))
	harness.EnableAuth(t, s)
	stream, err := pb.NewWatchClient(clientFrom(t, "127.0.0.7", "leaker\x1b", s.Endpoint).ActiveConnection()).Watch(t.Context())
	harness.Must(t, err)
	go func() {
		for range watchers {
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}) // Recv reports an error
		}
	}()
	for range watchers {
		harness.MustCall(t)(stream.Recv())
	}
	harness.AwaitFinding(t, `warning clients default: .* the user "leaker\\x1b" \(10000\) and the address 127\.0\.0\.7 \(10000\)`,
		"--endpoints", s.Endpoint, "--user", "root:secret")
	d := harness.Diagnose(t, "--endpoints", s.Endpoint, "--user", "guest:secret")
	if d.Has("leaker") || !strings.Contains(d.WantSkipped(), "clients") {
		t.Errorf("a user without the root role got %+v", d)
	}
	h := harness.DialH2(t, s.Endpoint)
	h.Open(1, false, harness.GRPCHeaders("/chorad.Clients/Top"))
	harness.Must(t, h.Framer.WriteData(1, true, harness.Message(0, nil)))
	harness.RequireText(t, h.Await(1, harness.Patience()).String(), "user name is empty")
}

// The doctor has the leaker's address, as on a host that reaches a container through Docker's proxy.
func TestDoctorNamesConnectionsBeforeAndAtTheLimit(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Wrap: []string{"prlimit", "--nofile=400:400"}})
	leak := func(n int) {
		for range n {
			go clientFrom(t, "127.0.0.1", "", s.Endpoint).Watch(t.Context(), "k")
		}
	}
	leak(60)
	harness.AwaitFinding(t, `warning clients default: .* its limit is 133\..* the address 127\.0\.0\.1 \(6\d\)`, "--endpoints", s.Endpoint)
	leak(120)
	s.AwaitLog(t, `"address":"127.0.0.1"`)
	// On a stalled machine, the member may refuse the doctor like any other client at that address.
	harness.Await(t, "a finding at the limit", func() bool {
		return regexp.MustCompile(`the address 127\.0\.0\.1 \(1[3-6]\d\)`).MatchString(
			harness.RunChorad(t, harness.DoctorArgs("--endpoints", s.Endpoint, "-w", "json")...).Stdout)
	})
}
