package hostchange

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

var caFiles = []string{"ca.key", "ca.pem", "peer-ca.key", "peer-ca.pem"}

func readCAs(h *harness.ManagedHost) map[string]string {
	files := map[string]string{}
	for _, name := range caFiles {
		files[name] = string(h.Read(name))
	}
	return files
}

func requireCAs(h *harness.ManagedHost, want map[string]string) {
	h.T.Helper()
	for name, text := range readCAs(h) {
		if text != want[name] {
			h.T.Fatalf("%s: %s has %d blocks, and is not the expected file", h.Name, name, strings.Count(text, "BEGIN"))
		}
	}
}

func chorad(h *harness.ManagedHost, args ...string) harness.Result {
	h.T.Helper()
	return harness.Command(h.T, 3*harness.Patience(), "", nil, h.Binary, args...)
}

// refuses requires that the step fails, and changes no file.
func refuses(h *harness.ManagedHost, stdin, step, want string) {
	h.T.Helper()
	before := readCAs(h)
	h.Try(stdin, "rotate-ca", step).Expect(h.T, 1, want)
	requireCAs(h, before)
}

// issue runs `chorad app add` or `renew`, and loads the folder as an application would.
func issue(h *harness.ManagedHost, args ...string) *tls.Config {
	t := h.T
	t.Helper()
	dir := filepath.Join(t.TempDir(), "shop")
	chorad(h, slices.Concat([]string{"app"}, args, []string{"--dir", h.Dir, "--out", dir})...).Expect(t, 0, "")
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "client.pem"), filepath.Join(dir, "client.key"))
	harness.Must(t, err)
	cas, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	harness.Must(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(cas)
	return config
}

func connect(t *testing.T, config *tls.Config, h *harness.ManagedHost) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{TLS: config, Endpoints: []string{"https://" + h.Port(0)}, Logger: zap.NewNop()})
	harness.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// admits reports whether the port accepts the certificate. TLS 1.2 tells that in the handshake.
func admits(h *harness.ManagedHost, port int, pair tls.Certificate) bool {
	conn, err := tls.Dial("tcp", h.Port(port), &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }})
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func TestRotateCA(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 3)
	m1, m2, m3 := hosts[0], hosts[1], hosts[2]
	// The old certificate expires after the new one, which must not hide it.
	oldApp := issue(m1, "add", "shop", "--prefix", "/shop/", "--days", "1000")
	oldPeer, err := tls.LoadX509KeyPair(m2.File("peer.pem"), m2.File("peer.key"))
	harness.Must(t, err)
	running := connect(t, oldApp, m2)
	harness.Must(t, harness.ManagedPut(running, "/shop/a"))
	m1.Invite("stolen")
	m1.Try("", "rotate-ca").Expect(t, 0, "No rotation is in progress")
	refuses(m1, "", "switch", "no new CAs")

	keys := m1.Run("rotate-ca", "start")
	if again := m1.Run("rotate-ca", "start"); again != keys {
		t.Fatal("the second start has printed other CAs")
	}
	if out := m1.Run("invitations"); strings.Contains(out, "stolen") {
		t.Fatal("an earlier token can get the new keys:\n" + out)
	}
	m2.Try("", "rotate-ca").Expect(t, 0, `(?s)m1 .* 1 of 3.*m2 .* 0 of 3.*accept" on m2, m3\.`)
	refuses(m2, "", "start", "m1 is in the middle of a rotation")
	refuses(m1, "", "switch", "m2 does not trust the new CAs")
	refuses(m1, "", "finish", "has not switched")
	m2.Try(keys, "rotate-ca", "accept").Expect(t, 0, `(?s)m2 .* 1 of 3.*application shop`)

	m2.Fails("until it has switched", "invite", "m4")
	m3.Try(keys, "rotate-ca", "accept").Expect(t, 0, "")
	refuses(m1, "", "switch", "shop has no certificate of the new CA")
	newApp := issue(m3, "renew", "shop")
	harness.Must(t, harness.ManagedPut(connect(t, newApp, m2), "/shop/a"))
	refuses(m1, "", "cancel", "shop has a certificate of the new CA")
	refuses(m1, "", "switch", "shop is connected to m2 with its old certificate")
	harness.Must(t, running.Close())

	m1.Try("", "rotate-ca", "switch").Expect(t, 0, `(?s)m1 .* 2 of 3.*switch" on m2, m3\.`)
	refuses(m1, "", "finish", "m2 still has certificates of the old CAs")
	refuses(m2, "", "cancel", "m1 has already switched")
	// New connections work between hosts at different stages.
	m2.Restart()
	m2.Run("rotate-ca", "switch")
	m3.Member.Kill()
	refuses(m1, "", "finish", "(m3 are unknown|no member with a quorum)")
	harness.Await(t, "the status names the stopped host", func() bool {
		return strings.Contains(m1.Try("", "rotate-ca").Stdout, "Next, start, upgrade or remove m3")
	})
	harness.Await(t, "the stopped host switches", func() bool { return m3.Try("", "rotate-ca", "switch").Code == 0 })
	m3.Restart()
	for _, h := range hosts {
		if !admits(h, 0, oldApp.Certificates[0]) || !admits(h, 1, oldPeer) {
			t.Fatalf("%s refuses the old CAs before it has finished", h.Name)
		}
		h.Run("rotate-ca", "finish")
		if admits(h, 0, oldApp.Certificates[0]) || admits(h, 1, oldPeer) {
			t.Fatalf("%s still trusts an old CA", h.Name)
		}
		harness.Must(t, harness.ManagedPut(connect(t, newApp, h), "/shop/b"))
		requireCAs(h, readCAs(m1))
	}
	m1.Try("", "rotate-ca", "finish").Expect(t, 0, `No rotation is in progress\.`)
	m1.Restart()
	harness.RequireManaged(t, "/shop/b", hosts...)
}

func TestCanceledRotationNamesTheRenewedApplications(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1)[0]
	h.Run("rotate-ca", "start")
	issue(h, "add", "shop", "--prefix", "/shop/")
	h.Try("", "rotate-ca", "cancel", "--force").Expect(t, 0, "shop may be locked out")
	harness.Must(t, harness.ManagedPut(connect(t, issue(h, "renew", "shop"), h), "/shop/a"))
	if out := h.Run("rotate-ca"); strings.Contains(out, "shop") {
		t.Fatal(out)
	}
}

// relayedToken returns a token that leads to a relay with the given certificate.
func relayedToken(h *harness.ManagedHost, name string, pair tls.Certificate) string {
	const joinPort = 3
	listener, err := tls.Listen("tcp", h.Address+":0", &tls.Config{Certificates: []tls.Certificate{pair}})
	harness.Must(h.T, err)
	h.T.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			joiner, err := listener.Accept()
			if err != nil {
				return
			}
			if request, err := bufio.NewReader(joiner).ReadBytes('\n'); err == nil {
				if host, err := tls.Dial("tcp", h.Port(joinPort), &tls.Config{InsecureSkipVerify: true}); err == nil {
					_, _ = host.Write(request)
					_, _ = io.Copy(joiner, host)
					_ = host.Close()
				}
			}
			_ = joiner.Close()
		}
	}()
	fields := strings.Split(h.Invite(name), ",")
	fields[3] = fmt.Sprint(listener.Addr().(*net.TCPAddr).Port - joinPort)
	return strings.Join(fields, ",")
}

func TestJoinDoesNotTrustTheOldCA(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1)[0]
	oldServer, err := tls.LoadX509KeyPair(h.File("server.pem"), h.File("server.key"))
	harness.Must(t, err)
	h.Run("rotate-ca", "start")
	h.Run("rotate-ca", "switch")

	joiner := harness.NewManagedHost(t, "m2")
	joiner.Fails("certificate", "join", relayedToken(h, "m2", oldServer))
	if out := h.Run("invitations"); !strings.Contains(out, " open ") {
		t.Fatal("the relay has redeemed the token:\n" + out)
	}
	requireCAs(h.Add("m3"), readCAs(h))
}

// Each step writes four files. The test stops after each write, on a host whose member is not running.
func TestRotateCAAfterInterruptions(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	h.Run("init", "--name", "m1")
	write := func(files map[string]string, names ...string) {
		for _, name := range names {
			harness.WriteFile(t, h.File(name), files[name], 0o600)
		}
	}
	first := readCAs(h)
	keys := h.Run("rotate-ca", "start", "--force")
	write(first, caFiles...)

	certsFirst := []string{"ca.pem", "ca.key", "peer-ca.pem", "peer-ca.key"}
	for _, step := range []struct {
		name   string
		order  []string
		blocks [2]int // certificates and keys
	}{
		{"accept", caFiles, [2]int{2, 2}}, {"cancel", certsFirst, [2]int{1, 1}}, {"accept", caFiles, [2]int{2, 2}},
		{"switch", certsFirst, [2]int{2, 1}}, {"finish", caFiles, [2]int{1, 1}},
	} {
		before := readCAs(h)
		h.Try(keys, "rotate-ca", step.name, "--force").Expect(t, 0, "member is not running")
		after := readCAs(h)
		if got := [2]int{strings.Count(after["peer-ca.pem"], "BEGIN"), strings.Count(after["ca.key"], "BEGIN")}; got != step.blocks {
			t.Fatalf("%s has left %v certificates and keys", step.name, got)
		}
		for done := 1; done <= len(step.order); done++ {
			write(before, caFiles...)
			write(after, step.order[:done]...)
			// The member must be able to sign with the CA at any time.
			chorad(h, "certs", "--members", "x", "--out", copyCA(h)).Expect(t, 0, "")
			h.Try(keys, "rotate-ca", step.name, "--force").Expect(t, 0, "")
			requireCAs(h, after)
		}
	}
	if bytes.Contains(h.Read("ca.pem"), []byte(first["ca.pem"])) {
		t.Fatal("the old CA is still there")
	}
	h.FinishSetup()
}

// copyCA returns a directory with the host's client CA, which `chorad certs` reads as a member does.
func copyCA(h *harness.ManagedHost) string {
	dir := h.T.TempDir()
	for _, name := range caFiles[:2] {
		harness.WriteFile(h.T, filepath.Join(dir, name), string(h.Read(name)), 0o600)
	}
	return dir
}

func TestRotateCARefusesOtherKeys(t *testing.T) {
	t.Parallel()
	h, other := harness.NewManagedHost(t, "m1"), harness.NewManagedHost(t, "m1")
	h.Run("init", "--name", "m1")
	other.Run("init", "--name", "m1")
	refuses(h, other.Run("rotate-ca", "start", "--force"), "accept", "another cluster")

	keys := h.Run("rotate-ca", "start", "--force")
	h.Run("rotate-ca", "cancel", "--force")
	fields := strings.Split(strings.TrimSpace(keys), ",")
	wrongKey := slices.Concat(fields[:6], fields[3:4])
	for _, input := range []string{"", "chorad-cas1", keys[:len(keys)/2], keys[:len(keys)-60], keys + keys,
		strings.Join(wrongKey, ",")} {
		refuses(h, input, "accept", "missing or damaged")
	}
	h.Run("rotate-ca", "start", "--force")
	refuses(h, keys, "accept", "already has other new CAs")
	h.Try("", "rotate-ca", "begin").Expect(t, 128, "the step must be")
}
