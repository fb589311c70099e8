package replication

import (
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// proxiedCluster puts a proxy at each member's advertised peer URL. The
// members are not started.
func proxiedCluster(t *testing.T, delay time.Duration, args ...string) (*harness.Cluster, []*harness.PeerProxy) {
	t.Helper()
	cluster := harness.NewCluster(t, harness.Options{Args: args, Ready: 3 * harness.Patience()}, harness.ThreeMembers...)
	return cluster, cluster.ProxyPeers(delay)
}

const peerExitLine = "remote peer process exited"

// TestProxyRestart checks that a restarting proxy is not taken for an exit of
// the members behind it, which would start an election.
func TestProxyRestart(t *testing.T) {
	t.Parallel()
	cluster, proxies := proxiedCluster(t, 0)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	harness.AwaitStreams(t, cluster)
	for range 3 {
		for _, p := range proxies {
			p.Stop()
		}
		time.Sleep(200 * time.Millisecond)
		for _, p := range proxies {
			p.Start(t)
		}
		harness.AwaitStreams(t, cluster)
	}
	for _, s := range cluster.Members {
		if strings.Contains(s.Log(), peerExitLine) {
			t.Errorf("%s took a running member for dead", s.Name)
		}
	}
}

// TestProxyHoldsConnections starts a member after its proxy has accepted the
// other members' stream requests. They have to retry long before the read timeout.
func TestProxyHoldsConnections(t *testing.T) {
	t.Parallel()
	cluster, proxies := proxiedCluster(t, 0, "--raft-read-timeout", "1h")
	for i, s := range cluster.Members {
		if i == 2 && !harness.Eventually(harness.Patience(), func() bool {
			return proxies[2].Held.Load() >= 4
		}) {
			t.Fatal("the proxy received no stream requests")
		}
		if err := s.Launch(); err != nil {
			t.Fatal(err)
		}
	}
	harness.AwaitStreams(t, cluster)
}

// TestSlowProxy checks that streams open when every connection takes longer
// than the first attempt may.
func TestSlowProxy(t *testing.T) {
	t.Parallel()
	cluster, _ := proxiedCluster(t, 800*time.Millisecond)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	harness.AwaitStreams(t, cluster)
}
