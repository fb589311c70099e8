package api

import (
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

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
			harness.TerminateTLS(t, address, back, f.path("m/peer.pem"), f.path("m/peer.key"))
			awaitCondition(t, s, "ready behind a proxy", func() bool { return passesProbe(s, "/readyz") })
		}
		cluster.Kill()
	}
}
