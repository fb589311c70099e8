package examples

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// newRegistry returns a registry of one member, without TLS.
func newRegistry(t *testing.T, member *harness.Server) *registry {
	admin, err := clientv3.New(clientv3.Config{Endpoints: []string{member.Endpoint}, Logger: zap.NewNop()})
	harness.Must(t, err)
	t.Cleanup(func() { _ = admin.Close() })
	return &registry{t: t, admin: admin, gate: newGate(t)}
}

// awaitCurrentView waits until the agent's last view equals the store.
func (r *registry) awaitCurrentView(a *agent) {
	r.t.Helper()
	r.await("the view to equal the store", func(context.Context) error {
		views, stored := a.views(r.t), r.keysAt(capabilities, 0)
		if len(views) == 0 {
			return errors.New("there is no view")
		}
		if last := views[len(views)-1]; !maps.Equal(last.Keys, stored) {
			return fmt.Errorf("the agent has\n%v\nbut the store has\n%v", last.Keys, stored)
		}
		return nil
	})
}

// testReset erases the member's data twice. When the agent reconnects, the revision is first
// above the agent's, and then below it. A watch that resumes gets no error in either case.
func testReset(t *testing.T, command []string) {
	member := harness.Start(t, harness.Options{})
	r := newRegistry(t, member)
	a := startAgent(t, "agent", command, "--watch-all", "--ttl", fmt.Sprint(harness.ShortTTL),
		"--endpoints", r.gate.forward("127.0.0.1", member.Endpoint))
	r.put(capabilities + "original/type")
	r.awaitLease(a, 0)
	r.awaitCurrentView(a)

	for _, position := range []string{"above", "below"} {
		r.gate.close()
		oldRevision := r.put("/unwatched")
		member.Kill()
		harness.Must(t, os.RemoveAll(member.DataDir))
		harness.Must(t, member.Run())
		revision := r.put(capabilities + position + "/type")
		for position == "above" && revision <= oldRevision {
			revision = r.put("/unwatched")
		}
		r.gate.open()
		r.awaitLease(a, 0)
		r.awaitCurrentView(a)
		r.awaitRegistration(a)
	}
}

// lateWatch forwards reads and watches to a member. Before the first watch, it deletes a key
// and compacts that event.
type lateWatch struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	member    *clientv3.Client
	compacted atomic.Bool
}

func (w *lateWatch) Range(ctx context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	return pb.NewKVClient(w.member.ActiveConnection()).Range(ctx, request)
}

func (w *lateWatch) compact(ctx context.Context) error {
	// The put gives the delete an effect, also in a second attempt.
	key := capabilities + "earlier/type"
	if _, err := w.member.Put(ctx, key, `"service"`); err != nil {
		return err
	}
	if _, err := w.member.Delete(ctx, key); err != nil {
		return err
	}
	put, err := w.member.Put(ctx, capabilities+"missed/type", `"pattern"`)
	if err != nil {
		return err
	}
	_, err = w.member.Compact(ctx, put.Header.Revision)
	return ignoring(rpctypes.ErrCompacted, err)
}

func (w *lateWatch) Watch(agent pb.Watch_WatchServer) error {
	request, err := agent.Recv()
	if err != nil {
		return err
	}
	if !w.compacted.Load() {
		if err := w.compact(agent.Context()); err != nil {
			return err
		}
		w.compacted.Store(true)
	}
	member, err := pb.NewWatchClient(w.member.ActiveConnection()).Watch(agent.Context())
	if err != nil {
		return err
	}
	for err = member.Send(request); err == nil; {
		var response *pb.WatchResponse
		if response, err = member.Recv(); err == nil {
			err = agent.Send(response)
		}
	}
	return err
}

// testCompactedWatch compacts between the agent's listing and its watch.
func testCompactedWatch(t *testing.T, command []string) {
	r := newRegistry(t, harness.Start(t, harness.Options{}))
	r.put(capabilities + "earlier/type")
	listener, err := net.Listen("tcp", harness.FreeAddress(t))
	harness.Must(t, err)
	server, proxy := grpc.NewServer(), &lateWatch{member: r.admin}
	pb.RegisterKVServer(server, proxy)
	pb.RegisterWatchServer(server, proxy)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	a := startAgent(t, "agent", command, "--watch-all", "--endpoints", listener.Addr().String())
	harness.Await(t, "the watch to be canceled", func() bool { return a.watchErrors("has been compacted") > 0 })
	r.awaitCurrentView(a)
}
