package setups

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

const (
	differsLog     = "peer URL differs from the registered one"
	differsFinding = "It is registered at"
)

func expectNoStatusErrors(t *testing.T, s *harness.Server) {
	t.Helper()
	status := fetch(s, "/v3/maintenance/status", "{}")
	if !strings.Contains(status, `"leader"`) || strings.Contains(status, `"errors"`) {
		t.Errorf("want a status without errors: %s", status)
	}
}

func TestEqualPeerURLs(t *testing.T) {
	hosts := harness.WriteFile(t, filepath.Join(harness.TempDir(t), "hosts"),
		"127.0.0.1 localhost node1 alias\n127.0.0.2 node2\n", 0o644)
	if !inOwnNetwork(t, "mount --bind "+hosts+" /etc/hosts") {
		return
	}
	for _, c := range []struct{ registered, advertised string }{
		{"http://node1:1", "http://127.0.0.1:1"},
		{"http://127.0.0.1:1", "http://node1:1"},
		{"http://node1:1", "http://alias:1"},
		{"http://no-such-name:1", "http://No-Such-Name.:01"},
		{"http://[0:0::1]:1", "http://[::1]:1"},
		{"http://node1:1,http://node2:1", "http://127.0.0.2:1,http://alias:1"},
	} {
		s := harness.New(t, harness.Options{Args: []string{"--initial-advertise-peer-urls", c.advertised}})
		s.Cluster = "default=" + strings.ReplaceAll(c.registered, ",", ",default=")
		s.Restart(t)
		expectNoStatusErrors(t, s)
		harness.Await(t, c.advertised+" to match "+c.registered, func() bool {
			return strings.Contains(fetch(s, "/metrics", ""), "\nchorad_peer_urls_match 1\n")
		})
		report := doctor(t, "--endpoints", s.ClientURL)
		if strings.Contains(s.Log(), differsLog) || strings.Contains(report, differsFinding) {
			t.Errorf("%+v are reported as different:\n%s", c, report)
		}
		s.Kill()
	}
}

func TestDifferingPeerURLIsOnlyAdvice(t *testing.T) {
	if !inOwnNetwork(t, "") {
		return
	}
	s := harness.Start(t, harness.Options{})
	for _, host := range []string{"127.0.0.2", "no-such-name"} {
		s.Shutdown(t)
		harness.Must(t, os.Remove(s.LogPath))
		s.SetArgs("--initial-advertise-peer-urls", strings.Replace(s.PeerURL, "127.0.0.1", host, 1))
		s.Restart(t)
		s.AwaitLog(t, differsLog)
		expectNoStatusErrors(t, s)
		if report := doctor(t, "--endpoints", s.ClientURL); !strings.Contains(report, differsFinding) {
			t.Errorf("doctor does not report %s:\n%s", host, report)
		}
	}
}

func TestRejoinUnderAnotherSpelling(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.Options{Args: []string{"--auto-rejoin"}}, "", "", "")
	lost := c.Members[2]
	lost.Etcdctl("put", "key", "kept").Expect(t, 0, "OK")
	lost.Shutdown(t)
	harness.Must(t, os.RemoveAll(lost.DataDir))
	lost.AddArgs("--initial-advertise-peer-urls", strings.Replace(lost.PeerURL, "127.0.0.1", "[::ffff:7f00:1]", 1))
	lost.Restart(t)
	harness.Await(t, "the promotion", func() bool {
		return strings.Contains(fetch(lost, "/metrics", ""), "\nchorad_rejoin_completed_total 1\n")
	})
	lost.Etcdctl("get", "key").Expect(t, 0, "kept")
}
