package otherclusters

import (
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const separateError = "separate clusters are running"

// restoreAlone restores the snapshot as a cluster of this member alone. Its settings still name all three.
func (s *site) restoreAlone(m *harness.Server) {
	s.t.Helper()
	empty(s.t, m)
	harness.Run(s.t, harness.Chorad(s.t), "snapshot", "restore", s.snapshot, "--data-dir", m.DataDir).Expect(s.t, 0, "")
}

func TestSeparateClustersAreReported(t *testing.T) {
	t.Parallel()
	s := startComposeSite(t)
	for _, m := range s.Members {
		s.restoreAlone(m)
		m.SetArgs()
	}
	s.launch(s.Members...)
	for _, m := range s.Members {
		m.AwaitLog(t, separateError)
		harness.Await(t, "the gauge of "+m.Name, func() bool { return hasMetric(m, "chorad_separate_peers 2") })
		put(t, m, "served")
	}
	harness.Run(t, harness.Chorad(t), "doctor", "--endpoints", s.Members[0].ClientURL).Expect(t, 4, "CRITICAL separate-clusters")

	for _, m := range s.Members[1:] {
		m.Kill()
	}
	harness.Await(t, "the gauge to return to 0", func() bool { return hasMetric(s.Members[0], "chorad_separate_peers 0") })
}

// The restored member's settings name the others, but they no longer name it.
func TestAClusterAtAFormerPeersURLIsNotReported(t *testing.T) {
	t.Parallel()
	s := startComposeSite(t)
	first, reused := s.Members[0], s.Members[1]
	s.restoreAlone(first)
	empty(t, reused)
	reused.Cluster = reused.Name + "=" + reused.PeerURL
	s.launch(reused)
	put(t, reused, "own")
	s.launch(first)
	put(t, first, "own")
	if first.WaitLog(separateError, 4*time.Second) || strings.Contains(reused.Log(), separateError) {
		t.Fatalf("an unrelated cluster was reported\n%s%s", first.LogTail(5), reused.LogTail(5))
	}
}

// Each of these members is its cluster's only voter, and would elect itself at once.
func TestARestoreEndsSeparateClusters(t *testing.T) {
	t.Parallel()
	s := startComposeSite(t)
	for _, m := range s.Members {
		s.restoreAlone(m)
	}
	s.launch(s.Members...)
	for _, m := range s.Members {
		put(t, m, "only-"+m.Name)
	}
	s.stop()
	s.restore(s.Members[0])
	s.launch(s.Members...)
	s.requireKeys("kept", s.Members...)
}

// Only the others' member lists connect the two clusters, as after a cluster has grown from one member.
func TestAListedMemberOfAnotherClusterIsReported(t *testing.T) {
	t.Parallel()
	s := startComposeSite(t)
	alone := s.Members[0]
	s.restoreAlone(alone)
	alone.Cluster = alone.Name + "=" + alone.PeerURL
	s.launch(s.Members...)
	for _, m := range s.Members {
		m.AwaitLog(t, separateError)
	}
	for _, m := range s.Members[1:] {
		m.Kill()
	}
	harness.Await(t, "the gauge to return to 0", func() bool { return hasMetric(alone, "chorad_separate_peers 0") })
}
