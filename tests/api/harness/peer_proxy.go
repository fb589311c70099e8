package harness

// Provides peer proxies that a test can stop and start again.

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"chorad.tests/loopback"
)

// PeerProxy is a TCP proxy in front of one member's peer port. It keeps a
// connection open and silent if the member was down when it was accepted.
type PeerProxy struct {
	front, back string
	delay       time.Duration // before it connects to the member
	Held        atomic.Int64  // stream requests that it will never forward
	blocked     atomic.Uint64 // the ID of a member whose connections it closes

	mu       sync.Mutex
	listener net.Listener
	conns    []net.Conn
}

// ProxyPeers starts a proxy at each member's peer URL. Call it before the members start.
func (c *Cluster) ProxyPeers(delay time.Duration) []*PeerProxy {
	c.t.Helper()
	var proxies []*PeerProxy
	for _, s := range c.Members {
		p := &PeerProxy{delay: delay}
		p.front, p.back = s.movePeerPort()
		p.Start(c.t)
		c.t.Cleanup(p.Stop)
		proxies = append(proxies, p)
	}
	return proxies
}

// Partition returns a function that cuts off the member behind the first proxy, which has this ID,
// or reconnects it. Each call closes the connections between all members.
func Partition(t testing.TB, proxies []*PeerProxy, id uint64) (cut func(on bool)) {
	return func(on bool) {
		for i, p := range proxies {
			p.Stop()
			p.blocked.Store(0)
			if on {
				p.blocked.Store(id)
			}
			if !on || i > 0 {
				p.Start(t)
			}
		}
	}
}

// track closes the connection when the proxy stops.
func (p *PeerProxy) track(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		conn.Close()
		return
	}
	p.conns = append(p.conns, conn)
}

func (p *PeerProxy) forward(client net.Conn) {
	p.track(client)
	time.Sleep(p.delay)
	member, err := net.Dial("tcp", p.back)
	if err != nil {
		head := make([]byte, 64)
		n, _ := client.Read(head)
		if strings.Contains(string(head[:n]), "/raft/stream/") {
			p.Held.Add(1)
		}
		return
	}
	p.track(member)
	if id := p.blocked.Load(); id != 0 {
		head := make([]byte, 4096)
		n, _ := client.Read(head)
		if strings.Contains(string(head[:n]), fmt.Sprintf("X-Server-From: %x", id)) {
			member.Close()
		}
		_, _ = member.Write(head[:n])
	}
	relay(client, member)
}

// Start listens at the peer URL.
func (p *PeerProxy) Start(t testing.TB) {
	t.Helper()
	listener, err := loopback.Listen(p.front)
	Must(t, err)
	p.mu.Lock()
	p.listener = listener
	p.mu.Unlock()
	go acceptAll(listener, p.forward)
}

// Stop closes the port and all connections.
func (p *PeerProxy) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != nil {
		p.listener.Close()
	}
	for _, conn := range p.conns {
		conn.Close()
	}
	p.listener, p.conns = nil, nil
}
