package api

// Tests of --leader-priority.

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const (
	priorityTransferLog = "to a member with a higher --leader-priority"
	// Longer than a leader waits before such a transfer.
	priorityWait = 7 * time.Second
)

func clusterWithPriorities(t *testing.T, priorities ...int) *harness.Cluster {
	cluster := harness.NewCluster(t, harness.Options{}, three...)
	for i, priority := range priorities {
		cluster.Members[i].AddArgs(fmt.Sprint("--leader-priority=", priority))
	}
	return cluster
}

func awaitLeadership(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	t.Helper()
	// An idle member keeps reporting the time of its last sync, so the cluster must write.
	if !harness.Eventually(3*harness.Patience(), func() bool {
		putOnce(t, s, "key")
		return leader(t, cluster) == s
	}) {
		t.Fatalf("%s does not become the leader", s.Name)
	}
}

// requireNoPriorityTransfer writes at the leader, and checks that it starts no transfer.
func requireNoPriorityTransfer(t *testing.T, s *harness.Server) {
	t.Helper()
	client, before := httpClient(t, s), len(s.Log())
	for end := time.Now().Add(priorityWait); time.Now().Before(end); time.Sleep(time.Second) {
		putOfSize(t, client, 1)
	}
	if strings.Contains(s.Log()[before:], priorityTransferLog) {
		t.Fatalf("%s gives up its leadership", s.Name)
	}
}

func TestLeaderPriority(t *testing.T) {
	t.Parallel()
	cluster := clusterWithPriorities(t, 0, 1, 2)
	never, second, first := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	mustCall(t)(nil, cluster.Run())
	awaitLeadership(t, cluster, first)

	lead(t, cluster, never)
	requireNoPriorityTransfer(t, never)
	mustCall(t)(never.Stop(syscall.SIGTERM, harness.Patience()))
	never.Restart(t)
	awaitLeadership(t, cluster, first)

	// Of the last two members, only the one with priority 0 has the write and can be elected.
	second.Kill()
	putOfSize(t, httpClient(t, first), 1)
	first.Kill()
	second.Restart(t)
	awaitLeadership(t, cluster, second)
	awaitLogs(t, priorityTransferLog, never)

	// move-leader to the leader itself also counts as the operator's choice.
	mustCall(t)(httpClient(t, second).MoveLeader(timeout(t), memberID(t, second)))
	first.Restart(t)
	requireNoPriorityTransfer(t, second)
}

func TestLeaderPriorityAvoidsSlowDisk(t *testing.T) {
	t.Parallel()
	cluster := clusterWithPriorities(t, 2)
	preferred := cluster.Members[0]
	slow := delaySyncs(t, "wal", 2*time.Second, preferred)
	mustCall(t)(nil, cluster.Run())
	awaitLeadership(t, cluster, preferred)

	client := httpClient(t, cluster.Members[1])
	slow(preferred, true)
	awaitCondition(t, preferred, "the slow leader hands over", func() bool {
		putOfSize(t, client, 1)
		return leader(t, cluster) != preferred
	})
	// This outlasts the time for which the stall has suspended its priority.
	for range 3 {
		requireNoPriorityTransfer(t, leader(t, cluster))
	}
	slow(preferred, false)
	awaitLeadership(t, cluster, preferred)
}
