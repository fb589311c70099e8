package harness

// Puts a TCP or HTTP proxy in front of a member's peer port.

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"chorad.tests/loopback"
)

// movePeerPort makes the member listen at `back` from its next startup. Its peer URL stays at `front`.
func (s *Server) movePeerPort() (front, back string) {
	scheme, front, _ := strings.Cut(s.PeerURL, "://")
	back = FreeAddress(s.t)
	s.AddArgs("--listen-peer-urls", scheme+"://"+back)
	return front, back
}

func acceptAll(listener net.Listener, serve func(net.Conn)) {
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		go serve(conn)
	}
}

// copyAndClose carries one direction of a connection, and passes its end on.
func copyAndClose(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	to.Close()
}

// relay carries both directions until one side closes.
func relay(caller, member net.Conn) {
	go copyAndClose(member, caller)
	copyAndClose(caller, member)
}

// proxyTCP listens at `front` until the test ends, and connects each caller to `back`.
// It closes both connections when `carry` returns.
func proxyTCP(t testing.TB, front, back string, carry func(caller, member net.Conn)) {
	t.Helper()
	listener, err := loopback.Listen(front)
	Must(t, err)
	t.Cleanup(func() { listener.Close() })
	go acceptAll(listener, func(caller net.Conn) {
		defer caller.Close()
		if member, err := net.Dial("tcp", back); err == nil {
			defer member.Close()
			carry(caller, member)
		}
	})
}

// proxyPeerPort is proxyTCP at the peer URL of a member that is not running.
func (s *Server) proxyPeerPort(carry func(caller, member net.Conn)) {
	s.t.Helper()
	front, back := s.movePeerPort()
	proxyTCP(s.t, front, back, carry)
}

// TerminateTLS forwards the TLS connections at `front` to `back` as plain text.
func TerminateTLS(t testing.TB, front, back, certFile, keyFile string) {
	t.Helper()
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	Must(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{cert}}
	proxyTCP(t, front, back, func(caller, member net.Conn) { relay(tls.Server(caller, config), member) })
}

// OriginateTLS forwards the plain connections at `front` to `back` with TLS.
func OriginateTLS(t testing.TB, front, back, certFile, keyFile string) {
	t.Helper()
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	Must(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true}
	proxyTCP(t, front, back, func(caller, member net.Conn) { relay(caller, tls.Client(member, config)) })
}

// FilterPeerRequests registers a proxy as the member's peer URL. The proxy fails the requests
// that `blocks` selects. Call it before the cluster knows the member.
func (c *Cluster) FilterPeerRequests(s *Server, blocks func(*http.Request) bool) {
	target, err := url.Parse(s.PeerURL)
	Must(c.t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		w.WriteHeader(http.StatusBadGateway)
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if blocks(r) {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r.WithContext(c.t.Context()))
	}))
	c.t.Cleanup(proxy.Close)
	s.AddArgs("--listen-peer-urls", s.PeerURL)
	s.PeerURL = proxy.URL
	if s.Existing {
		s.Cluster = c.Initial()
		return
	}
	for _, member := range c.Members {
		member.Cluster = c.Initial()
	}
}
