package setups

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// Commands reach a member by a name in /etc/hosts, while DNS responds to no query.
func TestCommandsWhileDNSIsSilent(t *testing.T) {
	if !inOwnNetwork(t, "") {
		return
	}
	dir := harness.TempDir(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	for name, text := range map[string]string{
		"resolv.conf": "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n",
		"host.conf":   "multi on\n",
		"hosts":       "127.0.0.1 ipv4.test both.test other.test\n::1 both.test\n",
	} {
		harness.Run(t, "mount", "--bind", harness.WriteFile(t, in(name), text, 0o644), "/etc/"+name).Expect(t, 0, "")
	}
	dns, err := net.ListenPacket("udp", "127.0.0.1:53")
	harness.Must(t, err)
	defer dns.Close()

	harness.Run(t, harness.Chorad(t), "certs", "--out", dir, "--members=m", "--host=ipv4.test,both.test,localhost").Expect(t, 0, "")
	s := harness.Start(t, harness.Options{ClientTLS: &tls.Config{InsecureSkipVerify: true},
		Args: []string{"--cert-file", in("m/server.pem"), "--key-file", in("m/server.key")}})
	_, port, _ := net.SplitHostPort(s.Endpoint)
	resize := func(timeout, commandTimeout string, hosts ...string) harness.Result {
		return harness.Run(t, harness.Chorad(t), "cluster", "resize", "1", strings.Replace(s.PeerURL, ".0.", ".{}.", 1),
			"--cacert", in("ca.pem"), "--timeout", timeout, "--command-timeout", commandTimeout,
			"--endpoints", strings.Join(hosts, ":"+port+",")+":"+port)
	}
	patience := harness.Patience().String()

	resize(patience, "1s", "silent1.test", "silent2.test", "ipv4.test").Expect(t, 0, "has 1 member")
	resize("1ms", "100ms", "silent1.test").Expect(t, 1, "lookup silent1.test: i/o timeout")
	// The member listens only at the IPv4 address.
	resize("1ms", patience, "both.test").Expect(t, 0, "has 1 member")
	resize("1ms", patience, "other.test").Expect(t, 1, "Hostname Verification Check failed")

	// Without a DNS server, lookups fail at once. /etc/hosts lacks this name.
	harness.Must(t, dns.Close())
	resize("1ms", patience, "localhost").Expect(t, 0, "has 1 member")
}
