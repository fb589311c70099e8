package memberrestore

// The check for running members, where a peer URL may lead to a proxy.

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

// restoreBeside restores a member whose settings list a second one at this URL.
func restoreBeside(t *testing.T, snapshot, peerURL string) harness.Result {
	t.Helper()
	own := "http://" + harness.FreeAddress(t)
	return run(t, []string{"ETCD_NAME=own", "ETCD_DATA_DIR=" + harness.TempDir(t), "ETCD_AUTO_REJOIN=true",
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=" + own, "ETCD_INITIAL_CLUSTER=own=" + own + ",other=" + peerURL},
		"snapshot", "restore", snapshot)
}

func TestProxyOfAStoppedMemberIsNoMember(t *testing.T) {
	t.Parallel()
	snapshot := startSite(t, 1).saveSnapshot()
	closing, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	defer closing.Close()
	go func() {
		for conn, err := closing.Accept(); err == nil; conn, err = closing.Accept() {
			conn.Close()
		}
	}()
	urls := []string{"http://" + closing.Addr().String(), "https://" + closing.Addr().String()}
	for status, start := range map[int]func(http.Handler) *httptest.Server{
		502: httptest.NewServer, 503: httptest.NewTLSServer, 504: httptest.NewServer,
	} {
		proxy := start(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer proxy.Close()
		urls = append(urls, proxy.URL)
	}

	for _, url := range urls {
		restoreBeside(t, snapshot, url).Expect(t, 0, "own is restored")
	}
}

func TestRunningMemberIsFoundWithEitherScheme(t *testing.T) {
	t.Parallel()
	plain := startSite(t, 1)
	snapshot := plain.saveSnapshot()
	secure := harness.Start(t, harness.Options{PeerScheme: "https", Args: []string{"--peer-auto-tls"}})

	for _, m := range []*harness.Server{plain.first, secure} {
		_, address, _ := strings.Cut(m.PeerURL, "://")
		for _, url := range []string{"http://" + address, "https://" + address} {
			restoreBeside(t, snapshot, url).Expect(t, 1, "the member other (is|may be) running at "+url)
		}
	}
}

func TestFrozenMemberCountsAsRunning(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	snapshot := s.saveSnapshot()
	harness.Must(t, s.first.Signal(syscall.SIGSTOP))

	restoreBeside(t, snapshot, s.first.PeerURL).Expect(t, 1, "does not respond.*stop the proxy too")
	s.Kill()
}
