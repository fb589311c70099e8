package examples

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

// gate is a set of TCP proxies. While it is closed, they drop every connection.
type gate struct {
	t      *testing.T
	mu     sync.Mutex
	opened context.Context // ends when the gate closes
	cancel context.CancelFunc
	relays sync.WaitGroup
	only   string // if set, new connections to other targets are dropped
}

func newGate(t *testing.T) *gate {
	g := &gate{t: t}
	g.open()
	return g
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.opened, g.cancel = context.WithCancel(g.t.Context())
}

// close returns when all connections are closed.
func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cancel()
	g.relays.Wait()
}

// restrict closes all connections, and admits new ones only to the target. "" admits all.
func (g *gate) restrict(target string) {
	g.close()
	g.mu.Lock()
	g.only = target
	g.mu.Unlock()
	g.open()
}

// forward starts a proxy to the target, and returns its endpoint. The host must be in the
// target's certificate.
func (g *gate) forward(host, target string) string {
	listener, err := loopback.Listen(fmt.Sprintf("%s:%d", host, harness.FreePorts(g.t, 1)[0]))
	harness.Must(g.t, err)
	g.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			g.mu.Lock()
			if opened := g.opened; g.only == "" || g.only == target {
				g.relays.Go(func() { relay(opened, client, target) })
			} else {
				_ = client.Close()
			}
			g.mu.Unlock()
		}
	}()
	return listener.Addr().String()
}

func relay(ctx context.Context, client net.Conn, target string) {
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	pump := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		cancel()
	}
	go pump(server, client)
	go pump(client, server)
	<-ctx.Done()
}
