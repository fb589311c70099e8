package tlsswitch

// Tests the procedures and setups that work with etcd.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// Each member gets its certificates first, then `member update` and a restart. So does the way back.
func TestEtcdProcedure(t *testing.T) {
	l := newLab(t, "", "", harness.Tool(t, "etcd"))
	restart := func(s *harness.Server) {
		l.stop()
		s.Shutdown(t)
		l.launch(s)
		l.write(s)
	}
	for _, s := range l.Members {
		l.addCerts(s, l.certs)
		restart(s)
	}
	for i, s := range l.Members {
		l.register(s, https(s.PeerURL))
		l.useTLS(s, l.certs)
		restart(s)
		l.expectHTTPS(i + 1)
	}
	for _, s := range l.Members {
		l.register(s, s.PeerURL)
		l.usePlain(s)
		l.addCerts(s, l.certs)
		restart(s)
	}
	l.expectHTTPS(0)
	l.verify()
}

// These servers neither dial https by themselves nor register their URL.
func TestBesideOlderServer(t *testing.T) {
	t.Parallel()
	for name, binary := range map[string]func(*testing.T) string{
		"etcd":  func(t *testing.T) string { return harness.Tool(t, "etcd") },
		"0.4.0": func(t *testing.T) string { return harness.Released(t, "811505be") },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "", "", binary(t))
			other := l.Members[2]
			l.write(l.Members[0])
			l.Kill()
			l.launchWithTLS(l.Members...)
			l.write(l.Members[0])
			awaitHTTPS(t, other, l.Members[:2]...)
			l.verify()
			l.expectHTTPS(2)
			l.register(other, https(other.PeerURL))
			l.awaitSwitch()
			l.verify()
		})
	}
}

// etcd ignores these flags once it has data.
func TestPrematureSettings(t *testing.T) {
	l := newLab(t, "", "", "")
	l.write(l.Members[0])
	l.Kill()
	for _, s := range l.Members {
		l.useTLS(s, l.certs)
		s.AddArgs("--listen-peer-urls", s.PeerURL)
	}
	l.launch(l.Members...)
	l.write(l.Members[0])
	for _, s := range l.Members {
		s.AwaitLog(t, "peer URL differs from the registered one")
	}
	l.expectHTTPS(0)
	l.verify()
}

func TestStaleInitialCluster(t *testing.T) {
	l := newLab(t, "", "", "")
	l.write(l.Members[0])
	l.Kill()
	for _, s := range l.Members {
		l.useTLS(s, l.certs)
		s.AddArgs("--initial-cluster", s.Cluster)
	}
	l.launch(l.Members...)
	l.awaitSwitch()
	l.verify()
}

// Only the settings connect these clusters, and they still have the http URLs.
func TestSeparateClustersWithStaleInitialCluster(t *testing.T) {
	l := newLab(t, "", "", "")
	snapshot := filepath.Join(harness.TempDir(t), "backup.db")
	l.Members[0].AwaitStorageVersion(t)
	l.Members[0].Etcdctl("snapshot", "save", snapshot).Expect(t, 0, "")
	l.Kill()
	for _, s := range l.Members {
		harness.Must(t, os.RemoveAll(s.DataDir))
		harness.Run(t, harness.Chorad(t), "snapshot", "restore", snapshot, "--data-dir", s.DataDir, "--name", s.Name,
			"--initial-cluster", s.Name+"="+https(s.PeerURL), "--initial-advertise-peer-urls", https(s.PeerURL)).Expect(t, 0, "")
		l.useTLS(s, l.certs)
		s.AddArgs("--initial-cluster", s.Cluster)
	}
	l.launch(l.Members...)
	for _, s := range l.Members {
		s.AwaitLog(t, "separate clusters are running")
	}
}

func TestBehindTCPProxies(t *testing.T) {
	l := newLab(t, "", "", "")
	l.write(l.Members[0])
	l.Kill()
	for _, s := range l.Members {
		l.useTLS(s, l.certs)
		s.PeerURL = https(s.PeerURL)
	}
	l.ProxyPeers(0)
	l.launch(l.Members...)
	l.awaitSwitch()
	l.verify()
}

// The proxy accepts only plain text, so the advertised https URL must not be registered.
func TestBehindProxyThatAddsTLS(t *testing.T) {
	l := newLab(t, "", "", "")
	s := l.Members[2]
	s.Kill()
	back := harness.FreeAddress(t)
	l.useTLS(s, l.certs)
	s.AddArgs("--listen-peer-urls", "https://"+back)
	own := filepath.Join(l.certs, "127.0.0.1")
	harness.OriginateTLS(t, strings.TrimPrefix(s.PeerURL, "http://"), back,
		filepath.Join(own, "peer.pem"), filepath.Join(own, "peer.key"))
	l.launch(s)
	l.write(s)
	s.AwaitLog(t, delayedLog)
	awaitReadyz(t, s)
	l.expectHTTPS(0)
	l.verify()
}
