package setups

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// The loopback interface has the index 1.
const linkLocal = `for i in 1 2 3; do ip address add fe80::$i/64 dev lo nodad; done`

func zoned(url string, i int, zone string) string {
	return strings.Replace(url, "127.0.0.1", fmt.Sprintf("[fe80::%d%%25%s]", i+1, zone), 1)
}

// etcd cannot listen on an address with a zone.
func TestZonesBesideEtcd(t *testing.T) {
	if !inOwnNetwork(t, linkLocal) {
		return
	}
	c := harness.NewCluster(t, harness.Options{}, harness.Tool(t, "etcd"))
	etcd := c.Members[0]
	etcd.AddArgs("--listen-peer-urls", strings.Replace(etcd.PeerURL, "127.0.0.1", "[::]", 1))
	etcd.PeerURL = zoned(etcd.PeerURL, 0, "lo")
	etcd.Cluster = c.Initial()
	harness.Must(t, c.Run())
	etcd.Etcdctl("put", "key", "kept").Expect(t, 0, "OK")

	added := c.Join("")
	added.PeerURL = zoned(added.PeerURL, 1, "1")
	added.ClientURL = zoned(added.ClientURL, 1, "lo")
	added.Cluster = c.Initial()
	etcd.Etcdctl("member", "add", added.Name, "--peer-urls", added.PeerURL).Expect(t, 0, "added")
	added.Restart(t)
	added.Etcdctl("get", "key").Expect(t, 0, "kept")
}

func TestZonesWithTLS(t *testing.T) {
	if !inOwnNetwork(t, linkLocal) {
		return
	}
	dir := harness.TempDir(t)
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	harness.Run(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-keyout", key, "-out", cert, "-subj", "/CN=member",
		"-addext", "subjectAltName=IP:fe80::1,IP:fe80::2").Expect(t, 0, "")
	c := harness.NewCluster(t, harness.Options{PeerScheme: "https", Args: []string{
		"--cert-file", cert, "--key-file", key, "--peer-cert-file", cert, "--peer-key-file", key,
		"--peer-trusted-ca-file", cert, "--peer-client-cert-auth"}}, "", "", "")
	var endpoints []string
	for i, s := range c.Members {
		zone := []string{"lo", "1", "lo"}[i]
		s.PeerURL = zoned(s.PeerURL, i, zone)
		secure := zoned("https://"+s.Endpoint, i, zone)
		s.AddArgs("--listen-client-urls", s.ClientURL+","+secure, "--advertise-client-urls", secure)
		endpoints = append(endpoints, secure)
	}
	for _, s := range c.Members {
		s.Cluster = c.Initial()
	}
	harness.Must(t, c.Members[0].Launch())
	c.Members[1].Restart(t)
	harness.Must(t, c.Members[0].WaitReady())
	// After this read, the first member knows the second one's client URL.
	c.Members[0].Etcdctl("get", "key").Expect(t, 0, "")

	// doctor calls the members with gRPC, and reads their metrics with libcurl.
	report := doctor(t, "--cacert", cert, "--endpoints", endpoints[0])
	if !strings.Contains(report, "backup is disabled on 2 of 2 members") {
		t.Errorf("doctor has not examined the members:\n%s", report)
	}

	// The certificate lacks the third member's address.
	harness.Must(t, c.Members[2].Launch())
	c.Members[0].AwaitLog(t, "not fe80::3")
}
