package replication

// Tests of --leader-priority.

import (
	"fmt"
	"strings"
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
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	for i, priority := range priorities {
		cluster.Members[i].AddArgs(fmt.Sprint("--leader-priority=", priority))
	}
	return cluster
}

func awaitLeadership(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	t.Helper()
	// An idle member keeps reporting the time of its last sync, so the cluster must write.
	if !harness.Eventually(3*harness.Patience(), func() bool {
		time.Sleep(200 * time.Millisecond)
		harness.PutOnce(t, s, "key")
		return harness.Leader(t, cluster) == s
	}) {
		t.Fatalf("%s does not become the leader", s.Name)
	}
}

// requireNoPriorityTransfer writes at the leader, and checks that it starts no transfer in the
// term in which its server log had the length `before`.
func requireNoPriorityTransfer(t *testing.T, s *harness.Server, before int) {
	t.Helper()
	for end := time.Now().Add(priorityWait); time.Now().Before(end); time.Sleep(time.Second) {
		harness.PutOnce(t, s, "key")
	}
	term, _, ended := strings.Cut(s.Log()[before:], "became follower at term")
	if strings.Contains(term, priorityTransferLog) {
		t.Fatalf("%s gives up its leadership", s.Name)
	}
	if ended {
		t.Logf("an election ended the term of %s early", s.Name)
	}
}

func TestLeaderPriority(t *testing.T) {
	t.Parallel()
	cluster := clusterWithPriorities(t, 0, 1, 2)
	never, second, first := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	harness.Must(t, cluster.Run())
	awaitLeadership(t, cluster, first)

	harness.MakeLeader(t, cluster, never)
	requireNoPriorityTransfer(t, never, len(never.Log()))
	never.Shutdown(t)
	never.Restart(t)
	awaitLeadership(t, cluster, first)

	// Of the last two members, only the one with priority 0 has the write and can be elected.
	second.Kill()
	harness.PutOnce(t, first, "key")
	first.Kill()
	second.Restart(t)
	awaitLeadership(t, cluster, second)
	harness.AwaitLogs(t, priorityTransferLog, never)

	// move-leader to the leader itself also counts as the operator's choice.
	var before int
	client := harness.NewClient(t, second)
	harness.AwaitCondition(t, second, "it leads and accepts the move", func() bool {
		before = len(second.Log())
		_, err := client.MoveLeader(harness.Context(t), harness.MemberID(t, second))
		return err == nil
	})
	first.Restart(t)
	requireNoPriorityTransfer(t, second, before)
}

func TestLeaderPriorityAvoidsSlowDisk(t *testing.T) {
	t.Parallel()
	cluster := clusterWithPriorities(t, 2)
	preferred := cluster.Members[0]
	slow := harness.DelaySyncs(t, "wal", 2*time.Second, preferred)
	harness.Must(t, cluster.Run())
	awaitLeadership(t, cluster, preferred)

	client := harness.NewClient(t, cluster.Members[1])
	slow(preferred, true)
	harness.AwaitCondition(t, preferred, "the slow leader hands over", func() bool {
		putOfSize(t, client, 1)
		return harness.Leader(t, cluster) != preferred
	})
	// This outlasts the time for which the stall has suspended its priority.
	for range 3 {
		s := harness.Leader(t, cluster)
		requireNoPriorityTransfer(t, s, len(s.Log()))
	}
	slow(preferred, false)
	awaitLeadership(t, cluster, preferred)
}
