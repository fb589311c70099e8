package api

import (
	"crypto/x509"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"chorad.tests/api/harness"
)

// servePTR gives 127.0.0.N the names at index N.
func servePTR(conn net.PacketConn, names [][]string) {
	for {
		data := make([]byte, 1500)
		n, from, err := conn.ReadFrom(data)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(data[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative = true, true
		if i := int(q.Name.Data[0] - '0'); q.Type == dnsmessage.TypePTR && i < len(names) {
			for _, name := range names[i] {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body:   &dnsmessage.PTRResource{PTR: dnsmessage.MustNewName(name + ".")}})
			}
		}
		data, _ = m.Pack()
		_, _ = conn.WriteTo(data, from)
	}
}

// TestWildcardPeers runs itself in its own network and mount namespaces, where
// it is the only name server.
func TestWildcardPeers(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		testWildcardPeers(t)
		return
	}
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("creating a network namespace needs root")
	}
	cmd := exec.Command("unshare", "--net", "--mount", "--", os.Args[0],
		"-test.run=^TestWildcardPeers$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: TestWildcardPeers") {
		t.Fatalf("%v\n%s", err, out)
	}
}

func testWildcardPeers(t *testing.T) {
	go servePTR(startZone(t).conn, [][]string{
		2: {"m.peers.test", "m.clients.test"},
		3: {"m.clients.test", "m.other.test", "m.peers.test"},
		4: {"m.clients.test", "m.notpeers.test"},
		6: {"m.peers.test"}})
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte("127.0.0.1 localhost\n127.0.0.5 m.clients.test\n"+
		"127.0.0.6 m.clients.test # m.peers.test\n127.0.0.5\tx m.peers.test\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "--bind", hosts, "/etc/hosts").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	f := newTLSFiles(t)
	f.issue("wildcard", func(c *x509.Certificate) { c.DNSNames = []string{"*.peers.test"} })
	s := harness.Start(t, harness.Options{PeerScheme: "https", Args: f.peerArgs("m/peer")})
	for from, want := range map[byte]bool{2: true, 3: true, 4: false, 5: true, 6: false} {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, from)}}
		client := &http.Client{Timeout: harness.Patience(), Transport: &http.Transport{
			DialContext: dialer.DialContext, TLSClientConfig: f.client("wildcard")}}
		response, err := client.Get(s.PeerURL + "/version")
		if err == nil {
			response.Body.Close()
		}
		if (err == nil) != want {
			t.Errorf("from 127.0.0.%d: want accepted = %v, got %v", from, want, err)
		}
	}
}
