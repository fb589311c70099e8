package replication

import (
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestPeerSchemeMismatchFailsReadiness(t *testing.T) {
	t.Parallel()
	f := harness.NewTLSFiles(t)
	for registered, listening := range map[string]string{"http": "https", "https": "http"} {
		args := f.PeerArgs("m/peer")
		cluster := harness.StartCluster(t, harness.Options{PeerScheme: registered, Args: args}, harness.ThreeMembers...)
		s := cluster.Members[2]
		address := strings.TrimPrefix(s.PeerURL, registered+"://")
		back := harness.New(t, harness.Options{}).Endpoint
		if registered == "http" {
			back = address
		}
		s.Shutdown(t)
		s.AddArgs("--listen-peer-urls", listening+"://"+back)
		s.Restart(t)
		if status, body := harness.ClientPage(s, "/readyz"); status != 503 ||
			!strings.Contains(body, "registered peer URL uses "+registered+",") ||
			!strings.Contains(body, "etcdctl member update") {
			t.Errorf("/readyz with %s at an %s URL: %d %s", listening, registered, status, body)
		}
		if !harness.PassesProbe(s, "/livez") {
			t.Error("/livez fails, although a restart would not help")
		}
		if registered == "https" {
			harness.TerminateTLS(t, address, back, f.Path("m/peer.pem"), f.Path("m/peer.key"))
			harness.AwaitCondition(t, s, "ready behind a proxy", func() bool { return harness.PassesProbe(s, "/readyz") })
		}
		cluster.Kill()
	}
}
