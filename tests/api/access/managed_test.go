package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"chorad.tests/api/harness"
)

type host = harness.ManagedHost

func app(h *host, args ...string) harness.Result {
	h.T.Helper()
	return harness.Run(h.T, h.Binary, append([]string{"app"}, append(args, "--dir", h.Dir,
		"--command-timeout", harness.Patience().String())...)...)
}

// folder is the directory that "chorad app" has written.
type folder string

func issue(h *host, args ...string) folder {
	h.T.Helper()
	dir := filepath.Join(harness.Memory(h.T), "it's here")
	app(h, append(args, "--out", dir)...).Expect(h.T, 0, "now has")
	return folder(dir)
}

// revokeEverywhere repeats the command if a member has responded too late.
func revokeEverywhere(h *host, command, name string) {
	h.T.Helper()
	var result harness.Result
	harness.Eventually(harness.Patience(), func() bool {
		result = app(h, command, name)
		return !strings.Contains(result.Stderr, "did not respond")
	})
	result.Expect(h.T, 0, "on all members")
}

func (f folder) file(name string) string { return filepath.Join(string(f), name) }

func (f folder) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(f.file(name))
	harness.Must(t, err)
	return string(text)
}

// etcdctl runs in a shell that has another user's variables.
func (f folder) etcdctl(t *testing.T, args ...string) harness.Result {
	t.Helper()
	return harness.Run(t, "env", append([]string{"ETCDCTL_USER=other:wrong", "bash", "-c", `. "$0" && exec "$@"`,
		f.file("etcdctl.env"), harness.Tool(t, "etcdctl"), "--command-timeout", harness.Patience().String()}, args...)...)
}

func (f folder) tls(t *testing.T, name string) *tls.Config {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(f.file(name+".pem"), f.file(name+".key"))
	harness.Must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(f.read(t, "ca.pem")))
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair},
		ClientSessionCache: tls.NewLRUClientSessionCache(8)}
}

func dial(h *host, config *tls.Config) *grpc.ClientConn {
	conn, err := grpc.NewClient(h.Port(0), grpc.WithTransportCredentials(credentials.NewTLS(config)))
	harness.Must(h.T, err)
	h.T.Cleanup(func() { _ = conn.Close() })
	return conn
}

// get makes a request on a new connection, which resumes a session if it can.
func get(h *host, config *tls.Config, path string) (*http.Response, error) {
	client := http.Client{Timeout: harness.Patience(),
		Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	return client.Get("https://" + h.Port(0) + path)
}

func requireAccepted(h *host, config *tls.Config) (resumed bool) {
	h.T.Helper()
	response, err := get(h, config, "/version")
	harness.Must(h.T, err)
	readAll(h.T, response.Body)
	return response.TLS.DidResume
}

func requireRefused(h *host, config *tls.Config) error {
	h.T.Helper()
	_, err := get(h, config, "/version")
	if err == nil {
		h.T.Fatalf("%s accepts a revoked certificate", h.Name)
	}
	return err
}

func certs(h *host, dir string, args ...string) harness.Result {
	h.T.Helper()
	return harness.Run(h.T, h.Binary, append([]string{"certs"}, append(args, "--ca-dir", h.File(""), "--out", dir)...)...)
}

// keepWriting reads and writes without retries, and fails the test on any error.
func keepWriting(t *testing.T, conn *grpc.ClientConn) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("/other/key")})
				if err == nil {
					_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("/other/key")})
				}
				if err != nil && ctx.Err() == nil {
					t.Errorf("another application got an error: %v", err)
					return
				}
			}
		})
	}
	return func() { cancel(); writers.Wait() }
}

func TestLeakedCertificate(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 3, "--bcrypt-cost=4")
	first := hosts[0]
	stop := keepWriting(t, dial(hosts[1], issue(first, "add", "other", "--prefix", "/other/").tls(t, "client")))
	defer stop()
	leaked := issue(first, "add", "app", "--prefix", "/app/")
	older := folder(harness.Memory(t))
	certs(first, string(older), "client", "app").Expect(t, 0, "^Wrote")
	sessions := leaked.tls(t, "client")
	var watches []*feed
	for _, h := range hosts {
		watches = append(watches, watch(t.Context(), t, dial(h, leaked.tls(t, "client")), "/app/"))
		requireAccepted(h, older.tls(t, "app"))
		requireAccepted(h, sessions)
		if !requireAccepted(h, sessions) {
			t.Fatal("the TLS session is not resumed")
		}
	}

	revokeEverywhere(hosts[1], "revoke", "app")
	app(first, "list").Expect(t, 0, `app +revoked`)
	renewed := issue(hosts[2], "renew", "app")
	renewed.etcdctl(t, "put", "/app/key", "secret").Expect(t, 0, "OK")
	for i, h := range hosts {
		watches[i].expect("error: ")
		_ = requireRefused(h, sessions)
		_ = requireRefused(h, older.tls(t, "app"))
	}
	first.AwaitLog(`the certificate of the user \"app\" has been revoked`)

	// Nothing revives it: a renewal without the cluster, a new user, or a restart without a quorum.
	certs(first, string(older), "renew").Expect(t, 1, "it is revoked")
	offline := harness.Memory(t)
	for _, name := range []string{"ca.pem", "ca.key"} {
		harness.WriteFile(t, filepath.Join(offline, name), string(first.Read(name)), 0o600)
	}
	harness.Run(t, first.Binary, "certs", "renew", "--ca-dir", offline, "--out", string(leaked)).Expect(t, 0, "Renewed")
	first.Etcdctl("user", "delete", "app").Expect(t, 0, "")
	app(first, "add", "app", "--prefix", "/app/", "--out", harness.Memory(t)).Expect(t, 3, "deleted without a revocation")
	_ = requireRefused(first, leaked.tls(t, "client"))
	requireAccepted(first, renewed.tls(t, "client"))
	later := folder(harness.Memory(t))
	certs(first, string(later), "client", "app").Expect(t, 0, "^Wrote")
	requireAccepted(first, later.tls(t, "app"))
	stop()
	revokeEverywhere(first, "revoke", "app")
	for _, h := range hosts {
		h.Member.Kill()
	}
	hosts[2].Launch()
	harness.Await(t, "the member", func() bool {
		_, err := get(hosts[2], hosts[2].TLS("ca", "admin"), "/version")
		return err == nil
	})
	_ = requireRefused(hosts[2], renewed.tls(t, "client"))
	hosts[1].Launch()
	harness.Await(t, "a quorum", func() bool { return hosts[1].Etcdctl("put", "key", "value").Code == 0 })
	result := app(hosts[1], "revoke", "app")
	if result.Expect(t, 3, "the member m1 did not respond"); strings.Contains(result.Stdout, "are revoked") {
		t.Errorf("it reports success:\n%s", result.Stdout)
	}
}

func TestAddListRenewRemove(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	app(h, "list").Expect(t, 0, "no applications")
	add := []string{"add", "app", "--prefix", "/a/", "--prefix", "/b c/", "--limit", "1MB"}
	f := issue(h, add...)
	certificate, status := f.read(t, "client.pem"), h.Etcdctl("auth", "status").Expect(t, 0, "")
	app(h, append(add, "--out", string(f))...).Expect(t, 0, "still has")
	if f.read(t, "client.pem") != certificate || h.Etcdctl("auth", "status").Stdout != status {
		t.Error("the second run has changed something")
	}
	app(h, "add", "app", "--prefix", "/shared/", "--read-only", "--out", string(f)).Expect(t, 0, "may read /shared/")
	moved := folder(filepath.Join(harness.Memory(t), "moved"))
	harness.Must(t, os.Rename(string(f), string(moved)))
	moved.etcdctl(t, "put", "/b c/key", "value").Expect(t, 0, "OK")
	moved.etcdctl(t, "get", "/shared/key").Expect(t, 0, "")
	moved.etcdctl(t, "put", "/shared/key", "value").Expect(t, 1, "permission denied")
	moved.etcdctl(t, "get", "/other").Expect(t, 1, "permission denied")
	app(h, "list").Expect(t, 0, `app +until 20\S+ +0 B +1.0 MB  readwrite  /a/\n +\d\d B +1.0 MB  readwrite  '/b c/'\n.* read +/shared/\n$`)
	app(h, "list", "-w", "json").Expect(t, 0, `"name":"app","certificate":"valid".*"prefix":"/a/","used_bytes":0,"limit_bytes":1000000`)

	renewed := issue(h, "renew", "app")
	if renewed.read(t, "client.key") == moved.read(t, "client.key") {
		t.Error("the key is the same")
	}
	moved.etcdctl(t, "get", "/b c/key").Expect(t, 0, "value")
	renewed.etcdctl(t, "get", "/b c/key").Expect(t, 0, "value")

	app(h, "remove", "app").Expect(t, 0, "is deleted.*Its keys stay")
	app(h, "remove", "app").Expect(t, 0, "no user to delete")
	_ = requireRefused(h, renewed.tls(t, "client"))
	h.Etcdctl("get", "/b c/key").Expect(t, 0, "value")
	h.Etcdctl("role", "list").Expect(t, 0, `^revoked-client:app:\d+\nroot\nspace-limit`)
	app(h, append(add, "--out", string(renewed))...).Expect(t, 0, "now has")
	_ = requireRefused(h, moved.tls(t, "client"))
}

func TestGatewayApplication(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	login := func(f folder, password string) (string, error) {
		client := http.Client{Transport: &http.Transport{TLSClientConfig: f.tls(t, "client")}}
		response, err := client.Post("https://"+h.Port(0)+"/v3/auth/authenticate", "application/json",
			strings.NewReader(fmt.Sprintf(`{"name": "web", "password": %q}`, strings.TrimSpace(password))))
		if err != nil {
			return "", err
		}
		return readAll(t, response.Body), nil
	}
	requireLogin := func(f folder, password, want string) {
		t.Helper()
		text, err := login(f, password)
		harness.RequireText(t, fmt.Sprint(text, err), want)
	}
	f := issue(h, "add", "web", "--prefix", "/web/", "--gateway")
	password := f.read(t, "password")
	requireLogin(f, password, "token")
	f.etcdctl(t, "put", "/web/key", "value").Expect(t, 0, "OK")
	requireLogin(issue(h, "renew", "web"), password, "token")

	revokeEverywhere(h, "revoke", "web")
	_ = requireRefused(h, f.tls(t, "client"))
	renewed := issue(h, "renew", "web")
	requireLogin(renewed, password, "authentication failed")
	requireLogin(renewed, renewed.read(t, "password"), "token")
}

func TestExpiryIsReported(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	metrics := func() string {
		response, err := get(h, h.TLS("ca", "admin"), "/metrics")
		harness.Must(t, err)
		return readAll(t, response.Body)
	}
	doctor := func() string { return harness.Run(t, h.Binary, "doctor", "--dir", h.Dir).Stdout }
	issue(h, "add", "fresh", "--prefix", "/fresh/")
	certs(h, harness.Memory(t), "client", "frehs").Expect(t, 0, "the cluster has no user frehs")
	harness.RequireText(t, metrics(), `chorad_client_certificate_expiry_seconds{user="fresh"} 3.15`)
	if text := metrics() + doctor(); strings.Contains(text, "renew_within") || strings.Contains(text, "of the user") {
		t.Fatal("a new certificate is reported as due")
	}

	// One was issued 350 days ago. The other is from another tool, and is only in use.
	h.Etcdctl("user", "add", "old", "--no-password").Expect(t, 0, "")
	h.Etcdctl("role", "add", fmt.Sprintf("client-cert:old:0:%d:%d:user", daysFromNow(-350), daysFromNow(15))).Expect(t, 0, "")
	requireAccepted(h, foreignCertificate(h, "foreign", daysFromNow(-360), daysFromNow(5)))
	harness.RequireText(t, metrics(), `renew_within_seconds{user="old"} 1.29`, `renew_within_seconds{user="foreign"} 43`)
	harness.RequireText(t, doctor(), "A certificate of the user old expires in 15.0 days", "of the user foreign expires in 5.0 days")
	app(h, "list").Expect(t, 0, `old +until \S+ \(renew\)`)

	issue(h, "renew", "old")
	app(h, "revoke", "foreign").Expect(t, 3, "check the spelling")
	if text := metrics(); strings.Contains(text, "renew_within") {
		t.Error("a replaced or revoked certificate is still reported")
	}
}

func TestRestoreKeepsRevocations(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2, "--bcrypt-cost=4")
	first, second := hosts[0], hosts[1]
	kept := issue(first, "add", "kept", "--prefix", "/kept/")
	leaked := issue(first, "add", "leaked", "--prefix", "/leaked/", "--gateway")
	late := issue(first, "add", "late", "--prefix", "/late/")
	snapshot := filepath.Join(harness.Memory(t), "snapshot.db")
	first.Etcdctl("snapshot", "save", snapshot).Expect(t, 0, "")
	revokeEverywhere(first, "revoke", "leaked")
	revokeEverywhere(first, "remove", "late")
	for _, h := range hosts {
		harness.Await(t, "the host's file", func() bool {
			text, _ := os.ReadFile(h.File("revocations"))
			return strings.Count(string(text), "\n") == 2
		})
		h.Member.Kill()
	}
	// The first host has missed one of them.
	harness.WriteFile(t, first.File("revocations"), strings.Split(string(first.Read("revocations")), "\n")[1]+"\r\n", 0o600)
	harness.Must(t, os.RemoveAll(filepath.Join(first.Dir, "data/member/kv")))

	harness.RequireText(t, first.Run("restore", "--from", snapshot), "lacks the revocation of leaked")
	first.FinishSetup()
	_ = requireRefused(first, leaked.tls(t, "client"))
	first.Etcdctl("get", "/leaked/", "--user", "leaked:"+strings.TrimSpace(leaked.read(t, "password"))).Expect(t, 2, "authentication failed")
	harness.RequireText(t, second.Run("restore", "--join", first.Port(0)), "lacks the revocation of late")
	second.FinishSetup()
	for _, h := range hosts {
		_ = requireRefused(h, late.tls(t, "client"))
		requireAccepted(h, kept.tls(t, "client"))
	}
	harness.Run(t, first.Binary, "snapshot", "restore", snapshot, "--data-dir", harness.Memory(t)).
		Expect(t, 0, "The restored point has no revocations.\nIf .* run it again")
}

func TestRevokedRootLeavesTheHostsInControl(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	leaked := folder(harness.Memory(t))
	certs(h, string(leaked), "client", "root").Expect(t, 0, "administrator")
	revokeEverywhere(h, "revoke", "root")
	_ = requireRefused(h, leaked.tls(t, "root"))
	offline, ca := folder(harness.Memory(t)), folder(harness.Memory(t))
	for _, name := range []string{"ca.pem", "ca.key"} {
		harness.WriteFile(t, ca.file(name), string(h.Read(name)), 0o600)
	}
	harness.Run(t, h.Binary, "certs", "client", "root", "--ca-dir", string(ca), "--out", string(offline),
		"--revocation", fmt.Sprint(time.Now().UnixMilli())).Expect(t, 0, "Wrote")
	certs(h, harness.Memory(t), "client", "root", "--revocation", fmt.Sprint(time.Now().UnixMicro())).Expect(t, 1, "in the future")
	requireAccepted(h, offline.tls(t, "root"))
	h.Add("m2")
	user := strings.Fields(h.Etcdctl("user", "list").Expect(t, 0, "^member:"))[0]
	app(h, "revoke", user).Expect(t, 128, "chorad cluster remove")
	app(h, "remove", "root").Expect(t, 1, "administrator")
}
