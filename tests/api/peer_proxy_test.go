package api

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// peerProxy is a TCP proxy in front of one member's peer port. It keeps a
// connection open and silent if the member was down when it was accepted.
type peerProxy struct {
	front, back string
	delay       time.Duration // before it connects to the member
	held        atomic.Int64  // stream requests that it will never forward
	blocked     atomic.Uint64 // the ID of a member whose connections it closes

	mu       sync.Mutex
	listener net.Listener
	conns    []net.Conn
}

// track closes the connection when the proxy stops.
func (p *peerProxy) track(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		conn.Close()
		return
	}
	p.conns = append(p.conns, conn)
}

func (p *peerProxy) forward(client net.Conn) {
	p.track(client)
	time.Sleep(p.delay)
	member, err := net.Dial("tcp", p.back)
	if err != nil {
		head := make([]byte, 64)
		n, _ := client.Read(head)
		if strings.Contains(string(head[:n]), "/raft/stream/") {
			p.held.Add(1)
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
	go func() { _, _ = io.Copy(member, client); member.Close() }()
	_, _ = io.Copy(client, member)
	client.Close()
}

func (p *peerProxy) start(t *testing.T) {
	t.Helper()
	listener, err := harness.Listen(p.front)
	if err != nil {
		t.Fatal(err)
	}
	p.mu.Lock()
	p.listener = listener
	p.mu.Unlock()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(client)
		}
	}()
}

func (p *peerProxy) stop() {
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

// proxiedCluster puts a proxy at each member's advertised peer URL. The
// members are not started.
func proxiedCluster(t *testing.T, delay time.Duration, args ...string) (
	*harness.Cluster, []*peerProxy) {
	t.Helper()
	cluster := harness.NewCluster(t, harness.Options{Ready: 3 * harness.Patience()},
		three...)
	var proxies []*peerProxy
	for _, s := range cluster.Members {
		p := &peerProxy{front: strings.TrimPrefix(s.PeerURL, "http://"),
			back:  fmt.Sprint("127.0.0.1:", harness.FreePorts(t, 1)[0]),
			delay: delay}
		s.SetArgs(append([]string{"--listen-peer-urls", "http://" + p.back}, args...)...)
		p.start(t)
		t.Cleanup(p.stop)
		proxies = append(proxies, p)
	}
	return cluster, proxies
}

// awaitStreams waits until every member receives on two streams from each peer.
func awaitStreams(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	for _, s := range cluster.Members {
		if !harness.Eventually(2*harness.Patience(), func() bool {
			return openStreams(s) == 2*(len(cluster.Members)-1)
		}) {
			t.Fatalf("%s has %d streams\n%s", s.Name, openStreams(s), s.LogTail(20))
		}
	}
}

func openStreams(s *harness.Server) int {
	open := 0
	for line := range strings.Lines(s.Log()) {
		switch {
		case !strings.Contains(line, "stream-reader-type"):
		case strings.Contains(line, "established TCP streaming"):
			open++
		case strings.Contains(line, "lost TCP streaming"):
			open--
		}
	}
	return open
}

const peerExitLine = "remote peer process exited"

// TestProxyRestart checks that a restarting proxy is not taken for an exit of
// the members behind it, which would start an election.
func TestProxyRestart(t *testing.T) {
	t.Parallel()
	cluster, proxies := proxiedCluster(t, 0)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	awaitStreams(t, cluster)
	for range 3 {
		for _, p := range proxies {
			p.stop()
		}
		time.Sleep(200 * time.Millisecond)
		for _, p := range proxies {
			p.start(t)
		}
		awaitStreams(t, cluster)
	}
	for _, s := range cluster.Members {
		if strings.Contains(s.Log(), peerExitLine) {
			t.Errorf("%s took a running member for dead", s.Name)
		}
	}
}

// TestProxyHoldsConnections starts a member after its proxy has accepted the
// other members' stream requests. They have to retry long before the read timeout.
func TestProxyHoldsConnections(t *testing.T) {
	t.Parallel()
	cluster, proxies := proxiedCluster(t, 0, "--raft-read-timeout", "1h")
	for i, s := range cluster.Members {
		if i == 2 && !harness.Eventually(harness.Patience(), func() bool {
			return proxies[2].held.Load() >= 4
		}) {
			t.Fatal("the proxy received no stream requests")
		}
		if err := s.Launch(); err != nil {
			t.Fatal(err)
		}
	}
	awaitStreams(t, cluster)
}

// TestSlowProxy checks that streams open when every connection takes longer
// than the first attempt may.
func TestSlowProxy(t *testing.T) {
	t.Parallel()
	cluster, _ := proxiedCluster(t, 800*time.Millisecond)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	awaitStreams(t, cluster)
}
