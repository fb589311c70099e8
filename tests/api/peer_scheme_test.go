package api

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// terminateTLS forwards the TLS connections at `front` to `back` as plain text.
func terminateTLS(t *testing.T, f *tlsFiles, front, back string) {
	cert, err := tls.LoadX509KeyPair(f.path("m/peer.pem"), f.path("m/peer.key"))
	requireNoError(t, err)
	listener, err := tls.Listen("tcp", front, &tls.Config{Certificates: []tls.Certificate{cert}})
	requireNoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			peer, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer peer.Close()
				if member, err := net.Dial("tcp", back); err == nil {
					go func() { _, _ = io.Copy(member, peer); member.Close() }()
					_, _ = io.Copy(peer, member)
				}
			}()
		}
	}()
}

func TestPeerSchemeMismatchFailsReadiness(t *testing.T) {
	t.Parallel()
	f := newTLSFiles(t)
	for registered, listening := range map[string]string{"http": "https", "https": "http"} {
		args := f.peerArgs("m/peer")
		cluster := harness.StartCluster(t, harness.Options{PeerScheme: registered, Args: args}, three...)
		s := cluster.Members[2]
		address := strings.TrimPrefix(s.PeerURL, registered+"://")
		back := harness.New(t, harness.Options{}).Endpoint
		if registered == "http" {
			back = address
		}
		s.Shutdown(t)
		s.AddArgs("--listen-peer-urls", listening+"://"+back)
		s.Restart(t)
		if status, body := clientPage(s, "/readyz"); status != 503 ||
			!strings.Contains(body, "registered peer URL uses "+registered+",") ||
			!strings.Contains(body, "etcdctl member update") {
			t.Errorf("/readyz with %s at an %s URL: %d %s", listening, registered, status, body)
		}
		if !passesProbe(s, "/livez") {
			t.Error("/livez fails, although a restart would not help")
		}
		if registered == "https" {
			terminateTLS(t, f, address, back)
			awaitCondition(t, s, "ready behind a proxy", func() bool { return passesProbe(s, "/readyz") })
		}
		cluster.Kill()
	}
}
