package api

import (
	"bytes"
	"crypto/x509"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// slowZone responds like zone, but late, or never for some names.
type slowZone struct {
	*zone
	delayMS atomic.Int64
	silent  atomic.Value // string: queries that contain it are dropped
	dropped atomic.Int64
}

func (z *slowZone) serve() {
	for {
		query := make([]byte, 1500)
		n, from, err := z.conn.ReadFrom(query)
		if err != nil {
			return
		}
		if silent := z.silent.Load().(string); silent != "" &&
			bytes.Contains(query[:n], []byte(silent)) {
			z.dropped.Add(1)
			continue
		}
		time.AfterFunc(time.Duration(z.delayMS.Load())*time.Millisecond, func() {
			_, _ = z.conn.WriteTo(z.answer(query[:n]), from)
		})
	}
}

// TestSlowDNS runs itself in its own network and mount namespaces, where it is
// the only name server.
func TestSlowDNS(t *testing.T) {
	if os.Getenv(insideEnv) != "" {
		testSlowDNS(t)
		return
	}
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("creating a network namespace needs root")
	}
	cmd := exec.Command("unshare", "--net", "--mount", "--", os.Args[0],
		"-test.run=^TestSlowDNS$", "-test.v", "-test.timeout=10m")
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: TestSlowDNS/") {
		t.Fatalf("%v\n%s", err, out)
	}
}

// namedCluster starts three members with host names in their peer URLs. A query
// without a response blocks for 150 s, longer than any deadline of the test.
func namedCluster(t *testing.T, scheme string, args ...string) *harness.Cluster {
	t.Helper()
	cluster := harness.NewCluster(t, harness.Options{PeerScheme: scheme,
		Ready: 2 * harness.Patience(),
		Env:   []string{"RES_OPTIONS=timeout:30 attempts:5"}}, three...)
	for _, s := range cluster.Members {
		s.SetArgs(append([]string{"--listen-peer-urls", s.PeerURL}, args...)...)
		s.PeerURL = strings.Replace(s.PeerURL, "127.0.0.1", s.Name+".chora.test", 1)
	}
	for _, s := range cluster.Members {
		s.Cluster = cluster.Initial()
	}
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	return cluster
}

func putAndStop(t *testing.T, running ...*harness.Server) {
	t.Helper()
	client := httpClient(t, running[0])
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err := client.Put(timeout(t), "a", "b")
		return err == nil
	}) {
		t.Fatalf("no write succeeded\n%s", running[0].LogTail(20))
	}
	client.Close()
	for _, s := range running {
		s.Shutdown(t)
	}
}

func (z *slowZone) dropQueries(t *testing.T, part string) {
	z.dropped.Store(0)
	z.silent.Store(part)
	t.Cleanup(func() { z.silent.Store("") })
}

func (z *slowZone) awaitDropped(t *testing.T) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool { return z.dropped.Load() > 0 }) {
		t.Fatal("no member queried the name")
	}
}

// testOneNameSilent restarts m1 while m3 is down and its name does not resolve.
func testOneNameSilent(t *testing.T, z *slowZone, cluster *harness.Cluster) {
	m1, m2, m3 := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	z.dropQueries(t, "\x02m3\x05chora")
	m3.Kill()
	z.awaitDropped(t)
	m1.Kill()
	m1.Restart(t)
	putAndStop(t, m1, m2)
}

func testSlowDNS(t *testing.T) {
	z := &slowZone{zone: startZone(t)}
	z.silent.Store("")
	go z.serve()
	t.Run("one name is silent", func(t *testing.T) {
		testOneNameSilent(t, z, namedCluster(t, "http"))
	})
	t.Run("the first name of a shared certificate is silent", func(t *testing.T) {
		f := newTLSFiles(t)
		f.issue("all", func(c *x509.Certificate) {
			c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
			c.DNSNames = []string{"m3.chora.test", "m1.chora.test", "m2.chora.test"}
		})
		cluster := namedCluster(t, "https", f.peerArgs("all")...)
		testOneNameSilent(t, z, cluster)
		if strings.Contains(cluster.Members[0].Log(), "does not match any of DNSNames") {
			t.Error("m1 refused a peer while it waited for the name of another one")
		}
	})
	t.Run("known addresses outlast an outage", func(t *testing.T) {
		cluster := namedCluster(t, "http")
		harness.AwaitStreams(t, cluster)
		m1, m2 := cluster.Members[0], cluster.Members[1]
		z.dropQueries(t, "\x02m1\x05chora")
		m1.Kill()
		z.awaitDropped(t)
		if !harness.Eventually(harness.Patience(), func() bool { return harness.OpenStreams(m2) == 2 }) {
			t.Fatal("m2 kept its streams from m1")
		}
		m1.Restart(t)
		if !harness.Eventually(harness.Patience(), func() bool { return harness.OpenStreams(m2) == 4 }) {
			t.Fatalf("m2 did not reconnect to m1\n%s", m2.LogTail(20))
		}
	})
	t.Run("every response is slower than a dial", func(t *testing.T) {
		z.delayMS.Store(2200)
		putAndStop(t, namedCluster(t, "http").Members...)
	})
}
