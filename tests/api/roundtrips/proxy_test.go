// Package roundtrips tests that commands send their calls concurrently, and that reads of users
// and roles write nothing.
package roundtrips

import (
	"bytes"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

const (
	window = 64 // CLIENT_BATCH_WINDOW
	// items fill the window after a batch's first call, which goes alone, and reuse a part of it.
	items = window + 6
)

// proxy forwards unary calls. It needs no message types, because Empty keeps all fields as unknown ones.
type proxy struct {
	endpoint string
	member   *grpc.ClientConn
	// intercept may delay the call with that number among those of its method, or fail it.
	intercept func(method string, number int, request []byte) error

	mu       sync.Mutex
	calls    map[string]int
	inFlight map[string]int
	held     map[string]int
}

func newProxy(t *testing.T, s *harness.Server) *proxy {
	return &proxy{endpoint: harness.FreeAddress(t), member: harness.DialWithoutRetries(t, s),
		calls: map[string]int{}, inFlight: map[string]int{}, held: map[string]int{}}
}

func (p *proxy) start(t *testing.T) *proxy {
	listener, err := loopback.Listen(p.endpoint)
	harness.Must(t, err)
	server := grpc.NewServer(grpc.UnknownServiceHandler(p.forward))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return p
}

func (p *proxy) forward(_ any, stream grpc.ServerStream) error {
	full, _ := grpc.MethodFromServerStream(stream)
	method := path.Base(full)
	request, response := &emptypb.Empty{}, &emptypb.Empty{}
	if err := stream.RecvMsg(request); err != nil {
		return err
	}
	p.mu.Lock()
	p.calls[method]++
	p.inFlight[method]++
	number := p.calls[method]
	p.mu.Unlock()

	ctx := stream.Context()
	for _, token := range metadata.ValueFromIncomingContext(ctx, "token") {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", token)
	}
	err := p.intercept(method, number, request.ProtoReflect().GetUnknown())
	if err == nil {
		err = p.member.Invoke(ctx, full, request, response)
	}
	p.mu.Lock()
	p.inFlight[method]--
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return stream.SendMsg(response)
}

func (p *proxy) count(of map[string]int, method string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return of[method]
}

// holdingProxy lets each method's calls pass up to the one whose request has the text, which must
// be the first of a batch. It delays the others until a whole window is in flight, and fails the
// test otherwise.
func holdingProxy(t *testing.T, s *harness.Server, first string, methods ...string) *proxy {
	type gate struct {
		isArmed atomic.Bool
		hold    sync.Once
	}
	p := newProxy(t, s)
	gates := map[string]*gate{}
	for _, method := range methods {
		gates[method] = &gate{}
	}
	p.intercept = func(method string, _ int, request []byte) error {
		g := gates[method]
		if g == nil {
			return nil
		}
		if !g.isArmed.Load() {
			g.isArmed.Store(bytes.Contains(request, []byte(first)))
			return nil
		}
		g.hold.Do(func() {
			harness.Eventually(harness.Patience()/4, func() bool { return p.count(p.inFlight, method) >= window })
			// A command without a bound would send its other calls now.
			time.Sleep(100 * time.Millisecond)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.held[method] = p.inFlight[method]
		})
		return nil
	}
	t.Cleanup(func() {
		for _, method := range methods {
			if held := p.count(p.held, method); held != window {
				t.Errorf("%d calls of %s were in flight, want %d", held, method, window)
			}
		}
	})
	return p.start(t)
}

// failingProxy responds with the error to the calls of the method for which fails holds.
func failingProxy(t *testing.T, s *harness.Server, method string, fails func(number int) bool, err error) *proxy {
	p := newProxy(t, s)
	p.intercept = func(called string, number int, _ []byte) error {
		if called == method && fails(number) {
			return err
		}
		return nil
	}
	return p.start(t)
}
