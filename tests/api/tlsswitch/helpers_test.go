// Package tlsswitch turns peer TLS on and off in clusters that have data.
package tlsswitch

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
	"chorad.tests/api/ledger"
)

const (
	registeredLog = "registered the https peer URL"
	delayedLog    = "the https peer URL is not registered yet"
)

// A lab is a cluster that was founded with http peer URLs.
type lab struct {
	*harness.Cluster
	t     *testing.T
	certs string
	book  *ledger.Book
	stop  func()
	// A cluster with etcd members cannot be founded with --bootstrap-require-all.
	isMixed bool
}

func makeCerts(t *testing.T) string {
	dir := harness.TempDir(t)
	harness.Run(t, harness.Chorad(t), "certs", "--out", dir, "--members", "127.0.0.1").Expect(t, 0, "")
	return dir
}

func newLab(t *testing.T, binaries ...string) *lab {
	t.Parallel()
	l := &lab{t: t, certs: makeCerts(t), book: ledger.NewBook(harness.Seed(t), 1), stop: func() {}}
	l.isMixed = slices.ContainsFunc(binaries, func(binary string) bool { return binary != "" })
	l.Cluster = harness.NewCluster(t, harness.Options{}, binaries...)
	for _, s := range l.Members {
		l.usePlain(s)
	}
	t.Cleanup(func() { l.stop() })
	harness.Must(t, l.Run())
	return l
}

func https(urls string) string { return strings.ReplaceAll(urls, "http://", "https://") }

func (l *lab) usePlain(s *harness.Server) {
	s.SetArgs("--heartbeat-interval", "50", "--election-timeout", "500")
	if !l.isMixed {
		s.AddArgs("--auto-rejoin", "--bootstrap-require-all")
	}
}

// useTLS gives the member the peer settings of docker-compose.tls.yml.
func (l *lab) useTLS(s *harness.Server, certs string) {
	l.usePlain(s)
	s.AddArgs("--listen-peer-urls", https(s.PeerURL), "--initial-advertise-peer-urls", https(s.PeerURL),
		"--initial-cluster", https(s.Cluster))
	l.addCerts(s, certs)
}

func (l *lab) addCerts(s *harness.Server, certs string) {
	s.AddArgs("--peer-client-cert-auth",
		"--peer-trusted-ca-file", filepath.Join(l.certs, "ca.pem"),
		"--peer-cert-file", filepath.Join(certs, "127.0.0.1", "peer.pem"),
		"--peer-key-file", filepath.Join(certs, "127.0.0.1", "peer.key"))
}

func (l *lab) launch(members ...*harness.Server) {
	for _, s := range members {
		harness.Must(l.t, s.Launch())
	}
}

func (l *lab) launchWithTLS(members ...*harness.Server) {
	for _, s := range members {
		l.useTLS(s, l.certs)
	}
	l.launch(members...)
}

// Kill ends the members during a write, and then the writer.
func (l *lab) Kill() {
	l.Cluster.Kill()
	l.stop()
}

func (l *lab) restartPlain() {
	l.Kill()
	for _, s := range l.Members {
		l.usePlain(s)
	}
	l.launch(l.Members...)
}

// write starts a writer at the member, and returns once it has had writes acknowledged.
// The writer continues until a call fails or the next writer starts.
func (l *lab) write(s *harness.Server) {
	l.t.Helper()
	before := l.book.Acknowledged()
	done := l.startWriter(s)
	harness.Await(l.t, "acknowledged writes", func() bool {
		// A change of the leader can fail a call.
		if len(done) > 0 {
			l.t.Log("restarting the writer")
			done = l.startWriter(s)
		}
		return l.book.Acknowledged() > before+10
	})
}

func (l *lab) startWriter(s *harness.Server) <-chan error {
	l.t.Helper()
	l.stop()
	harness.Must(l.t, s.WaitReady())
	// The ledger's writer expects to know the outcome of its last call.
	harness.Must(l.t, l.book.Verify(s.Endpoint))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- l.book.Load(ctx, s.Endpoint) }()
	l.stop = func() {
		l.stop = func() {}
		cancel()
		harness.Must(l.t, <-done)
	}
	return done
}

// verify checks that every member has every acknowledged write.
func (l *lab) verify() {
	l.t.Helper()
	l.stop()
	for _, s := range l.Members {
		harness.Must(l.t, s.WaitReady())
		s.Etcdctl("put", "barrier", "").Expect(l.t, 0, "OK")
		harness.Must(l.t, l.book.Verify(s.Endpoint))
	}
}

func memberList(s *harness.Server) string { return s.Etcdctl("member", "list").Stdout }

func (l *lab) expectHTTPS(n int) {
	l.t.Helper()
	if list := memberList(l.Members[0]); strings.Count(list, "https://") != n {
		l.t.Fatalf("want %d https peer URLs:\n%s", n, list)
	}
}

// awaitHTTPS waits until the membership of `at` has the https URL of each member.
func awaitHTTPS(t *testing.T, at *harness.Server, members ...*harness.Server) {
	t.Helper()
	for _, s := range members {
		harness.Await(t, "the https URL of "+s.Name, func() bool {
			return strings.Contains(memberList(at), https(s.PeerURL))
		})
	}
}

func (l *lab) awaitSwitch() {
	l.t.Helper()
	for _, s := range l.Members {
		harness.Await(l.t, "three voters with https peer URLs at "+s.Name, func() bool {
			list := memberList(s)
			return strings.Count(list, "https://") == 3 && strings.Count(list, ", false\n") == 3
		})
	}
}

func (l *lab) register(s *harness.Server, url string) {
	l.t.Helper()
	for line := range strings.Lines(memberList(s)) {
		if fields := strings.Split(line, ", "); fields[2] == s.Name {
			l.Members[0].Etcdctl("member", "update", fields[0], "--peer-urls", url).Expect(l.t, 0, "updated")
			return
		}
	}
	l.t.Fatalf("%s is not listed", s.Name)
}

// awaitReadyz waits as a rolling restart does before it stops the next member.
func awaitReadyz(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.Await(t, "/readyz of "+s.Name, func() bool { return strings.TrimSpace(readyz(s)) == "ok" })
}

func readyz(s *harness.Server) string {
	client := s.HTTP(harness.Patience())
	defer client.CloseIdleConnections()
	response, err := client.Get(s.ClientURL + "/readyz")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}
