package examples

// Checks that an agent keeps its lease through errors, and its health key through delayed writes.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

// leaseProxy forwards every call to a member, except for the heartbeats and renewals that it is
// set to withhold. It needs no message types, because Empty keeps all fields as unknown ones.
type leaseProxy struct {
	member   *grpc.ClientConn
	endpoint string

	holdHeartbeat atomic.Bool // The next heartbeat is reported as timed out, and sent to held.
	held          chan func(context.Context) error
	holdRenewals  atomic.Bool
}

func startLeaseProxy(t *testing.T, member *clientv3.Client) *leaseProxy {
	p := &leaseProxy{member: member.ActiveConnection(), endpoint: harness.FreeAddress(t),
		held: make(chan func(context.Context) error, 1)}
	listener, err := loopback.Listen(p.endpoint)
	harness.Must(t, err)
	server := grpc.NewServer(grpc.UnknownServiceHandler(p.forward))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return p
}

// stall returns when renewals pass again, or the agent has ended the stream.
func (p *leaseProxy) stall(stream context.Context) {
	harness.Eventually(harness.Patience(), func() bool { return !p.holdRenewals.Load() || stream.Err() != nil })
}

func (p *leaseProxy) forward(_ any, agent grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(agent)
	request := &emptypb.Empty{}
	if err := agent.RecvMsg(request); err != nil {
		return err
	}
	isHeartbeat := method != etcdserverpb.KV_Range_FullMethodName &&
		bytes.Contains(request.ProtoReflect().GetUnknown(), []byte("/health"))
	if isHeartbeat && p.holdHeartbeat.Swap(false) {
		p.held <- func(ctx context.Context) error { return p.member.Invoke(ctx, method, request, &emptypb.Empty{}) }
		return rpctypes.ErrGRPCTimeout
	}
	member, err := p.member.NewStream(agent.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	go func() {
		for err := error(nil); err == nil; err = agent.RecvMsg(request) {
			if method == etcdserverpb.Lease_LeaseKeepAlive_FullMethodName && p.holdRenewals.Load() {
				p.stall(agent.Context())
			}
			_ = member.SendMsg(request) // RecvMsg reports why it failed.
			request = &emptypb.Empty{}
		}
		_ = member.CloseSend()
	}()
	for {
		response := &emptypb.Empty{}
		if err = member.RecvMsg(response); err == nil {
			err = agent.SendMsg(response)
		}
		if err != nil {
			return ignoring(io.EOF, err)
		}
	}
}

// leaseTest is one member, and a registered agent that reaches it through a proxy.
type leaseTest struct {
	*registry
	proxy *leaseProxy
	agent *agent
	lease clientv3.LeaseID
}

func startLeaseTest(t *testing.T, command []string) *leaseTest {
	l := &leaseTest{registry: newRegistry(t, harness.Start(t, harness.Options{}))}
	l.proxy = startLeaseProxy(t, l.admin)
	l.agent = startAgent(t, "agent", command, "--ttl", fmt.Sprint(harness.ShortTTL), "--endpoints", l.proxy.endpoint)
	l.lease = l.awaitLease(l.agent, 0)
	// The test renews the lease too, so that it exists whatever the agent does.
	_, err := l.admin.KeepAlive(t.Context(), l.lease)
	harness.Must(t, err)
	return l
}

// failHeartbeat returns a function that delivers the failed write to the member.
func (l *leaseTest) failHeartbeat() (deliver func(context.Context) error) {
	l.proxy.holdHeartbeat.Store(true)
	harness.Await(l.t, "a heartbeat", func() bool { return len(l.proxy.held) > 0 })
	return <-l.proxy.held
}

// expectSameLease waits for the next heartbeat, and checks its lease.
func (l *leaseTest) expectSameLease() {
	l.t.Helper()
	revision := l.put("/unwatched")
	kv := l.awaitKey(l.agent.key("health"), "to be written again", func(kv *mvccpb.KeyValue) bool {
		return kv.GetModRevision() > revision
	})
	if clientv3.LeaseID(kv.Lease) != l.lease {
		l.t.Fatalf("the agent has taken the lease %x, although its lease %x exists", kv.Lease, l.lease)
	}
}

func testFailedHeartbeat(t *testing.T, command []string) {
	l := startLeaseTest(t, command)
	l.failHeartbeat()
	l.expectSameLease()
}

// testOverdueRenewals lets the client library give up on a lease that still exists.
func testOverdueRenewals(t *testing.T, command []string) {
	l := startLeaseTest(t, command)
	before := l.agent.log()
	l.proxy.holdRenewals.Store(true)
	harness.Await(t, "the agent to log an error", func() bool { return l.agent.log() != before })
	l.proxy.holdRenewals.Store(false)
	l.expectSameLease()
	// Go's first write may be the one that tests the lease. The second follows a renewal.
	l.expectSameLease()
}

// testDelayedHeartbeat delivers a heartbeat after its agent has restarted with another lease.
func testDelayedHeartbeat(t *testing.T, command []string) {
	l := startLeaseTest(t, command)
	deliver := l.failHeartbeat()
	l.agent.kill()
	// With this TTL, the test ends before a second heartbeat can repair the key.
	restarted := startAgent(t, l.agent.name, command, "--ttl", "3600", "--endpoints", l.proxy.endpoint)
	l.await("the restarted agent's heartbeat", func(ctx context.Context) error {
		response, err := l.admin.TimeToLive(ctx, l.awaitLease(restarted, l.lease))
		if err == nil && response.GrantedTTL != 3600 {
			return errors.New("the key has a lease of the first process")
		}
		return err
	})
	l.await("the delayed heartbeat", deliver)
	l.await("the end of the old lease", func(ctx context.Context) error {
		_, err := l.admin.Revoke(ctx, l.lease)
		return ignoring(rpctypes.ErrLeaseNotFound, err)
	})
	if _, found := l.keysAt(capabilities, 0)[restarted.key("health")]; !found {
		t.Fatal("the health key of a live agent was deleted with the lease of its predecessor")
	}
}

// The lease is shorter than a request's timeout, so it would expire during a second attempt
// at the endpoint that never responds.
func testSilentFirstEndpoint(t *testing.T, command []string) {
	member := harness.Start(t, harness.Options{})
	silent, err := loopback.Listen(harness.FreeAddress(t))
	harness.Must(t, err)
	defer silent.Close()
	r := newRegistry(t, member)
	endpoints := harness.AgentEndpoints("agent", silent.Addr().String()+","+member.Endpoint)
	r.awaitLease(startAgent(t, "agent", command, "--ttl", "4", "--endpoints", endpoints), 0)
}
