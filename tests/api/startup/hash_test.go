package startup

// The hash checks compare only what is comparable, and report only what they have compared.

import (
	"fmt"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

const (
	initialCheckFlag    = "--feature-gates=InitialCorruptCheck=true"
	initialCheckPassed  = "initial corruption checking passed; no corruption"
	initialCheckSkipped = "skipped the initial corruption check, because "
	refusedAsCompacted  = `"status":400,"error":"","response":"mvcc: required revision has been compacted`
)

func requireInitialCheckSkipped(t *testing.T, s *harness.Server, reason string) {
	t.Helper()
	harness.AwaitStatusResponse(t, s)
	harness.AwaitLogs(t, initialCheckSkipped+reason, s)
	if strings.Contains(s.Log(), initialCheckPassed) {
		t.Fatalf("%s logs that a check without a comparison has passed", s.Name)
	}
}

func TestStartupCheckPassesOnlyAfterComparison(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, initialCheckFlag)
	a, b, c := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	// The others compact past the stopped member's revision. They would still hash the
	// compacted revision itself, so that takes two writes.
	c.Shutdown(t)
	harness.PutOnce(t, a, "after")
	harness.PutOnce(t, a, "later")
	revision := sameRevision(t, &harness.Cluster{Members: cluster.Others(c)})
	harness.MustCall(t)(harness.NewClient(t, a).Compact(harness.Context(t), revision-1))
	harness.AwaitLogs(t, "finished scheduled compaction", a, b)
	for _, s := range cluster.Others(c) {
		s.Shutdown(t)
	}

	harness.LaunchMembers(t, a)
	requireInitialCheckSkipped(t, a, "no peer")
	harness.LaunchMembers(t, b)
	harness.AwaitLogs(t, initialCheckPassed, b)
	harness.AwaitLogs(t, `"number-of-peers-checked":1`, b)
	harness.LaunchMembers(t, c)
	requireInitialCheckSkipped(t, c, "no peer")
	harness.AwaitLogs(t, refusedAsCompacted, c)
}

// A shutdown writes an index checkpoint, so the check is the first to read the damaged record.
func TestStartupCheckMeetsDamagedRecord(t *testing.T) {
	t.Parallel()
	restartDamaged := func(t *testing.T, s *harness.Server) {
		harness.StoreKey(t, harness.NewClient(t, s), "key", s)
		s.Shutdown(t)
		harness.DamageKey(t, s, "key")
		s.AddArgs(initialCheckFlag)
		harness.LaunchMembers(t, s)
		harness.AwaitLogs(t, "the initial corruption check found damage", s)
	}
	harness.RunParallel(t, "repairs", func(t *testing.T) {
		cluster := clusterWithKey(t, false)
		s := harness.Follower(t, cluster)
		restartDamaged(t, s)
		harness.AwaitRepairs(t, s, 1)
		harness.RequireVoters(t, cluster, "before")
		harness.RequireRepairedValue(t, harness.NewClient(t, s), "key")
	})
	harness.RunParallel(t, "only votes without a repair", func(t *testing.T) {
		cluster := clusterWithKey(t, false, noRepairFlag)
		s := harness.Follower(t, cluster)
		restartDamaged(t, s)
		harness.AwaitLogs(t, refusesClients, s)
		requireOnlyVotes(t, cluster, s)
	})
	harness.RunParallel(t, "a single member raises the alarm", func(t *testing.T) {
		cluster := harness.StartCluster(t, harness.Options{}, "")
		id := harness.MemberID(t, cluster.Members[0])
		restartDamaged(t, cluster.Members[0])
		alarmed(t, cluster, id)
	})
}

// With no live key, etcd hashes the records that its compaction has yet to delete.
func TestHashChecksSkipCompactionWithoutKeys(t *testing.T) {
	t.Parallel()
	// Each compaction stops after its first record.
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--corrupt-check-time=100ms",
		"--compaction-batch-limit=1", "--compaction-sleep-interval=1h"}}, "", harness.Tool(t, "etcd"))
	s, etcd := cluster.Members[0], cluster.Members[1]
	for range 10 {
		harness.PutOnce(t, s, "key")
	}
	client := harness.NewClient(t, s)
	harness.MustCall(t)(client.Compact(harness.Context(t), sameRevision(t, cluster)))
	harness.MustCall(t)(client.Delete(harness.Context(t), "key"))

	for _, checker := range cluster.Members {
		harness.LeadAt(t, cluster, checker)
		if harness.Eventually(observationTime, func() bool {
			list, err := client.AlarmList(harness.Context(t))
			return err == nil && len(list.Alarms) > 0
		}) {
			t.Fatalf("%s has raised a false alarm\n%s", checker.Binary, checker.LogTail(10))
		}
	}
	harness.AwaitLogs(t, "no comparable hash", etcd)

	s.Shutdown(t)
	s.AddArgs(initialCheckFlag)
	harness.LaunchMembers(t, s)
	requireInitialCheckSkipped(t, s, "a compaction")
}

// A restarted member no longer has the hashes of its compactions.
func TestHashCheckLogsWhyPeerRefuses(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{
		"--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=200ms"}}, "", "", "")
	checker, other, restarted := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	// A member checks each compaction once, so the checker leads only afterwards.
	harness.LeadAt(t, cluster, other)
	for range 2 {
		harness.PutOnce(t, other, "key")
		revision := sameRevision(t, cluster)
		harness.MustCall(t)(harness.NewClient(t, other).Compact(harness.Context(t), revision))
		harness.AwaitLogs(t, fmt.Sprintf(`scheduled compaction","compact-revision":%d,`, revision), cluster.Members...)
	}
	restarted.Shutdown(t)
	restarted.Restart(t)
	harness.LeadAt(t, cluster, checker)
	harness.AwaitLogs(t, refusedAsCompacted, checker)
}
