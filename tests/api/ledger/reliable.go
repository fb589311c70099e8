package ledger

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/stats"
)

// reliable records which members must serve every call at the first attempt,
// and from when.
type reliable struct {
	mu   sync.Mutex
	from map[string]time.Time
}

// SetReliable names the endpoints (IP address and port) at which no call may
// need a retry. It replaces the previous set.
func (s *Steady) SetReliable(endpoints ...string) {
	s.reliable.mu.Lock()
	defer s.reliable.mu.Unlock()
	from := map[string]time.Time{}
	for _, endpoint := range endpoints {
		at, was := s.reliable.from[endpoint]
		if !was {
			at = time.Now()
		}
		from[endpoint] = at
	}
	s.reliable.from = from
}

// since reports whether the endpoint has been in the set from begin until now.
func (r *reliable) since(endpoint string, begin time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	from, is := r.from[endpoint]
	return is && !from.After(begin)
}

type serverKey struct{}

// traceServer returns a context for a call, and a function that returns the
// address to which the call was last sent, also while it is in progress.
func traceServer(ctx context.Context) (context.Context, func() string) {
	var address atomic.Value
	address.Store("")
	return context.WithValue(ctx, serverKey{}, &address),
		func() string { return address.Load().(string) }
}

// serverTracer is the gRPC stats handler behind traceServer.
type serverTracer struct{}

func (serverTracer) HandleRPC(ctx context.Context, event stats.RPCStats) {
	header, sent := event.(*stats.OutHeader)
	if address, traced := ctx.Value(serverKey{}).(*atomic.Value); sent && traced {
		address.Store(header.RemoteAddr.String())
	}
}

func (serverTracer) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	return ctx
}

func (serverTracer) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return ctx
}

func (serverTracer) HandleConn(context.Context, stats.ConnStats) {}
