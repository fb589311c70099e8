package api

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

// Each host has a loopback address of its own. All hosts of one test process share their ports.
var (
	managedPort     int
	managedPortOnce sync.Once
	managedHosts    atomic.Int32
	sanitizerReport = regexp.MustCompile(`Sanitizer|runtime error: `)
	startCommand    = regexp.MustCompile(`(?m)^  \((set -a; .*)\)$`)
)

// managedHost is a host for the `chorad cluster` commands, without systemd.
type managedHost struct {
	t       *testing.T
	name    string
	address string
	dir     string
	command string // that starts the member
	member  *harness.Background

	binary    string
	firstPort int
	env       []string         // of the commands and the member
	now       func() time.Time // for checking its certificates; nil is the real clock
}

func newManagedHost(t *testing.T, name string) *managedHost {
	if !harness.IsChorad(harness.Chorad(t)) {
		t.Skip("only chorad has the cluster commands")
	}
	managedPortOnce.Do(func() { managedPort = harness.FreePortWith(t, 1, 2, 3, 10) })
	n := managedHosts.Add(1)
	return &managedHost{t: t, name: name, dir: filepath.Join(harness.Memory(t), "a host"),
		address: fmt.Sprintf("127.1.%d.%d", 1+n/250, 1+n%250), binary: harness.Chorad(t), firstPort: managedPort}
}

func (h *managedHost) file(name string) string { return filepath.Join(h.dir, "cluster", name) }

func (h *managedHost) port(offset int) string {
	return fmt.Sprintf("%s:%d", h.address, h.firstPort+offset)
}

func (h *managedHost) try(stdin string, args ...string) harness.Result {
	h.t.Helper()
	args = append([]string{"cluster", args[0], "--dir", h.dir}, args[1:]...)
	if args[1] == "init" || args[1] == "join" {
		args = append(args, "--host", h.address, "--port", fmt.Sprint(h.firstPort))
	}
	return harness.Command(h.t, 3*harness.Patience(), stdin, h.env, h.binary, args...)
}

func (h *managedHost) run(args ...string) string {
	h.t.Helper()
	r := h.try("", args...)
	if r.Code != 0 {
		h.t.Fatalf("%s: cluster %s: exit code %d\n%s%s", h.name, args[0], r.Code, r.Stdout, r.Stderr)
	}
	if match := startCommand.FindStringSubmatch(r.Stdout); match != nil {
		h.command = match[1]
	}
	return r.Stdout
}

func (h *managedHost) fails(want string, args ...string) {
	h.t.Helper()
	if r := h.try("", args...); r.Code != 1 || !strings.Contains(r.Stderr, want) {
		h.t.Fatalf("%s: cluster %s: want exit code 1 and %q, got %d\n%s%s", h.name, args[0],
			want, r.Code, r.Stdout, r.Stderr)
	}
}

func (h *managedHost) launch() {
	member := harness.RunInBackground(h.t, "env", slices.Concat(h.env, []string{"sh", "-c", h.command})...)
	h.member = member
	h.t.Cleanup(func() {
		if !member.Stop(harness.Patience()) || sanitizerReport.MatchString(member.Output()) {
			h.t.Errorf("%s did not shut down cleanly: %s", h.name, member.Output())
		} else if h.t.Failed() {
			h.t.Logf("the log of %s:\n%s", h.name, member.Output())
		}
	})
}

func (h *managedHost) awaitLog(text string) {
	h.t.Helper()
	if !h.member.WaitOutput(text, 2*harness.Patience()) {
		h.t.Fatalf("%s did not log %q:\n%s", h.name, text, h.member.Output())
	}
}

func (h *managedHost) finishSetup() {
	h.t.Helper()
	h.launch()
	h.awaitLog("finished the member's setup")
}

func (h *managedHost) restart() {
	h.t.Helper()
	h.member.Kill()
	h.launch()
	h.awaitLog("ready to serve client requests")
}

func (h *managedHost) invite(name string, args ...string) string {
	h.t.Helper()
	return strings.TrimSpace(h.run(append([]string{"invite", name}, args...)...))
}

func (h *managedHost) add(name string) *managedHost {
	h.t.Helper()
	added := newManagedHost(h.t, name)
	added.run("join", h.invite(name))
	added.finishSetup()
	return added
}

func startManaged(t *testing.T, count int, args ...string) []*managedHost {
	t.Helper()
	first := newManagedHost(t, "m1")
	first.run(append([]string{"init", "--name", "m1"}, args...)...)
	first.finishSetup()
	hosts := []*managedHost{first}
	for i := 2; i <= count; i++ {
		hosts = append(hosts, hosts[len(hosts)-1].add(fmt.Sprintf("m%d", i)))
	}
	return hosts
}

// tls trusts a CA of the host, and reads the named pair for each connection.
func (h *managedHost) tls(ca, pair string) *tls.Config {
	h.t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(h.read(ca + ".pem")) {
		h.t.Fatalf("%s has no certificate", h.file(ca+".pem"))
	}
	return &tls.Config{RootCAs: roots, Time: h.now,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert, err := tls.LoadX509KeyPair(h.file(pair+".pem"), h.file(pair+".key"))
			return &cert, err
		}}
}

func (h *managedHost) read(name string) []byte {
	h.t.Helper()
	data, err := os.ReadFile(h.file(name))
	if err != nil {
		h.t.Fatal(err)
	}
	return data
}

// client connects to the hosts with this host's admin certificate.
func (h *managedHost) client(to ...*managedHost) *clientv3.Client {
	h.t.Helper()
	config := clientv3.Config{TLS: h.tls("ca", "admin"), Logger: zap.NewNop()}
	for _, host := range to {
		config.Endpoints = append(config.Endpoints, "https://"+host.port(0))
	}
	client, err := clientv3.New(config)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { _ = client.Close() })
	return client
}

func managedPut(client *clientv3.Client, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
	defer cancel()
	_, err := client.Put(ctx, key, "value")
	return err
}

// requireManaged waits until exactly these hosts vote, and each of them serves the key.
func requireManaged(t *testing.T, key string, hosts ...*managedHost) {
	t.Helper()
	for _, host := range hosts {
		client := host.client(host)
		var state string
		if !harness.Eventually(2*harness.Patience(), func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			list, listErr := client.MemberList(ctx)
			got, getErr := client.Get(ctx, key)
			state = fmt.Sprint(list, listErr, got, getErr)
			if listErr != nil || getErr != nil || got.Count != 1 {
				return false
			}
			for _, member := range list.Members {
				if member.IsLearner {
					return false
				}
			}
			return len(list.Members) == len(hosts)
		}) {
			t.Fatalf("%s: %s\n%s", host.name, state, host.member.Output())
		}
	}
}
