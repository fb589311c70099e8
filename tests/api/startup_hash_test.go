package api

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
	awaitStatusResponse(t, s)
	awaitLogs(t, initialCheckSkipped+reason, s)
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
	putOnce(t, a, "after")
	putOnce(t, a, "later")
	revision := sameRevision(t, &harness.Cluster{Members: cluster.Others(c)})
	mustCall(t)(httpClient(t, a).Compact(timeout(t), revision-1))
	awaitLogs(t, "finished scheduled compaction", a, b)
	for _, s := range cluster.Others(c) {
		s.Shutdown(t)
	}

	launchMembers(t, a)
	requireInitialCheckSkipped(t, a, "no peer")
	launchMembers(t, b)
	awaitLogs(t, initialCheckPassed, b)
	awaitLogs(t, `"number-of-peers-checked":1`, b)
	launchMembers(t, c)
	requireInitialCheckSkipped(t, c, "no peer")
	awaitLogs(t, refusedAsCompacted, c)
}

// A shutdown writes an index checkpoint, so the check is the first to read the damaged record.
func TestStartupCheckMeetsDamagedRecord(t *testing.T) {
	t.Parallel()
	restartDamaged := func(t *testing.T, s *harness.Server) {
		storeKey(t, httpClient(t, s), "key", s)
		s.Shutdown(t)
		damageKey(t, s, "key")
		s.AddArgs(initialCheckFlag)
		launchMembers(t, s)
		awaitLogs(t, "the initial corruption check found damage", s)
	}
	runParallel(t, "repairs", func(t *testing.T) {
		cluster := clusterWithKey(t, false)
		s := follower(t, cluster)
		restartDamaged(t, s)
		awaitRepairs(t, s, 1)
		requireVoters(t, cluster, "before")
		requireRepairedValue(t, httpClient(t, s), "key")
	})
	runParallel(t, "only votes without a repair", func(t *testing.T) {
		cluster := clusterWithKey(t, false, noRepairFlag)
		s := follower(t, cluster)
		restartDamaged(t, s)
		awaitLogs(t, refusesClients, s)
		requireOnlyVotes(t, cluster, s)
	})
	runParallel(t, "a single member raises the alarm", func(t *testing.T) {
		cluster := harness.StartCluster(t, harness.Options{}, "")
		id := memberID(t, cluster.Members[0])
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
		putOnce(t, s, "key")
	}
	client := httpClient(t, s)
	mustCall(t)(client.Compact(timeout(t), sameRevision(t, cluster)))
	mustCall(t)(client.Delete(timeout(t), "key"))

	for _, checker := range cluster.Members {
		leadAt(t, cluster, checker)
		if harness.Eventually(observationTime, func() bool {
			list, err := client.AlarmList(timeout(t))
			return err == nil && len(list.Alarms) > 0
		}) {
			t.Fatalf("%s has raised a false alarm\n%s", checker.Binary, checker.LogTail(10))
		}
	}
	awaitLogs(t, "no comparable hash", etcd)

	s.Shutdown(t)
	s.AddArgs(initialCheckFlag)
	launchMembers(t, s)
	requireInitialCheckSkipped(t, s, "a compaction")
}

// A restarted member no longer has the hashes of its compactions.
func TestHashCheckLogsWhyPeerRefuses(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{
		"--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=200ms"}}, "", "", "")
	checker, other, restarted := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	// A member checks each compaction once, so the checker leads only afterwards.
	leadAt(t, cluster, other)
	for range 2 {
		putOnce(t, other, "key")
		revision := sameRevision(t, cluster)
		mustCall(t)(httpClient(t, other).Compact(timeout(t), revision))
		awaitLogs(t, fmt.Sprintf(`scheduled compaction","compact-revision":%d,`, revision), cluster.Members...)
	}
	restarted.Shutdown(t)
	restarted.Restart(t)
	leadAt(t, cluster, checker)
	awaitLogs(t, refusedAsCompacted, checker)
}
