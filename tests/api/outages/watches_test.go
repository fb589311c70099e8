package outages

// The watches of the Go client.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"chorad.tests/api/harness"
)

// Neither key exists before its watches. Both get lastValue after the outage.
const (
	busyKey   = "busy"
	quietKey  = "quiet"
	lastValue = "last"
)

// streams is a client with watches and waiters. It inspects their streams, because the client
// library hides the end of a stream, and locks and elections hide its responses.
type streams struct {
	*side
	connection
	client  *clientv3.Client
	created atomic.Int64 // watches

	mu       sync.Mutex
	end      outcome // of the first stream that does not require a leader
	response outcome // the first one without events
}

type tappedStream struct {
	grpc.ClientStream
	owner          *streams
	ctx            context.Context
	requiresLeader bool
}

func (s *side) openStreams(c connection) *streams {
	st := &streams{side: s, connection: c}
	st.client = s.dial(c.address, grpc.WithChainStreamInterceptor(st.tap))
	return st
}

func (st *streams) tap(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if err != nil || !strings.HasSuffix(method, "/Watch") {
		return stream, err
	}
	headers, _ := metadata.FromOutgoingContext(ctx)
	return tappedStream{stream, st, ctx, headers.Get(rpctypes.MetadataRequireLeaderKey) != nil}, nil
}

func (s tappedStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	st, response := s.owner, message.(*pb.WatchResponse)
	st.mu.Lock()
	defer st.mu.Unlock()
	switch {
	case err != nil:
		if st.end.err == nil && s.ctx.Err() == nil && !s.requiresLeader {
			st.end = outcome{err: err, end: time.Now(), streamEnd: time.Now()}
		}
	case response.Created:
		st.created.Add(1)
	case len(response.Events) == 0 && !response.Canceled && st.response.err == nil:
		st.response = outcome{err: fmt.Errorf("a response without events: %v", response), end: time.Now()}
	}
	return err
}

func (st *streams) report(r *report) {
	st.mu.Lock()
	defer st.mu.Unlock()
	r.outcomes[st.name+": watch stream"] = st.end
	r.outcomes[st.name+": watch responses"] = st.response
}

// start starts a probe, and waits until its watch exists.
func (st *streams) start(name string, probe func() outcome) {
	st.t.Helper()
	before := st.created.Load()
	st.probes.start(st.name+": "+name, probe)
	harness.Await(st.t, "the watch of "+name, func() bool { return st.created.Load() > before })
}

// startOld starts the probes whose revisions are then compacted. They end with their stream.
func (st *streams) startOld() {
	start := func(name string, probe func() error) {
		st.start("old "+name, func() outcome {
			err := probe()
			st.mu.Lock()
			defer st.mu.Unlock()
			return outcome{err: err, streamEnd: st.end.streamEnd}
		})
	}
	st.startWaiters("old", start)
	start("quiet watch", func() error { return st.watch(st.t.Context(), quietKey) })
}

// startRecent starts the probes that can resume on another stream.
func (st *streams) startRecent() {
	st.startWaiters("recent", func(name string, probe func() error) {
		st.start(name, func() outcome { return outcome{err: probe()} })
	})
	for _, key := range []string{busyKey, quietKey} {
		st.start(key+" watch", func() outcome { return outcome{err: st.watch(st.t.Context(), key)} })
		st.start(key+" watch that requires a leader", func() outcome {
			ctx := clientv3.WithRequireLeader(st.t.Context())
			return outcome{err: st.untilArmed(func() error { return st.watch(ctx, key) }), requiresLeader: true}
		})
	}
	st.settle(st.client, st.connection, nextAfterTarget)
}

// watch expects every version of the key once, in order.
func (st *streams) watch(ctx context.Context, key string) error {
	var version int64
	for response := range st.client.Watch(ctx, key) {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			if version++; event.Kv.Version != version {
				return fmt.Errorf("got version %d instead of %d", event.Kv.Version, version)
			}
			if string(event.Kv.Value) == lastValue {
				return nil
			}
		}
	}
	return errors.New("the watch was closed")
}
