package replication

// Tests of the time that leases keep when the leader changes.

import (
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func crashLeader(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	s := harness.Leader(t, cluster)
	s.Kill()
	harness.Leader(t, cluster)
	s.Restart(t)
}

func TestLeaseKeepsTimeInTransfer(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, harness.ThreeMembers...)
	lease := harness.GrantInCluster(t, cluster)
	move := func() { harness.MakeLeader(t, cluster, harness.Follower(t, cluster)) }
	restart := func() {
		s := harness.Leader(t, cluster)
		s.Shutdown(t)
		s.Restart(t)
	}
	for _, change := range []func(){move, restart} {
		// On a busy machine, a transfer can time out and end in an ordinary election.
		harness.AwaitCondition(t, cluster.Members[0], "a transfer keeps the TTL", func() bool {
			before := lease.AwaitTTL(harness.CountdownTTL - 4)
			change()
			return lease.TTL() <= before+1
		})
	}
	lease.RequireRenewalSurvives(move)
}

func TestLeaseEndsDespiteCrashes(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, harness.ThreeMembers...)
	granted, err := harness.NewClient(t, harness.Leader(t, cluster)).Grant(harness.Context(t), 5)
	harness.MustCall(t)(granted, err)
	for range 30 {
		crashLeader(t, cluster)
		time.Sleep(2 * time.Second)
		if (harness.ClusterLease{T: t, Cluster: cluster, ID: granted.ID}).TTL() < 0 {
			return
		}
	}
	t.Fatal("each crash restarts the lease's TTL")
}

func TestLeaseRenewalNeedsNoCommit(t *testing.T) {
	t.Parallel()
	cluster, hang := harness.StartWithDelay(t, "wal", time.Hour, "--election-timeout=5000")
	lease := harness.GrantInCluster(t, cluster)
	next := harness.Follower(t, cluster)
	harness.MakeLeader(t, cluster, next)
	lease.AwaitTTL(harness.CountdownTTL - 3)
	for _, s := range cluster.Others(next) {
		hang(s, true)
	}
	harness.MustCall(t)(harness.NewClient(t, next).KeepAliveOnce(harness.Context(t), lease.ID))
}

// An etcd leader ignores countdowns, and passes none on.
func TestLeaseRenewedByEtcdLeader(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", harness.Tool(t, "etcd"))
	harness.MakeLeader(t, cluster, cluster.Members[0])
	lease := harness.GrantInCluster(t, cluster)
	lease.AwaitTTL(harness.CountdownTTL - 4)
	harness.MakeLeader(t, cluster, cluster.Members[2])
	lease.RequireRenewalSurvives(func() {})
	lease.RequireRenewalSurvives(func() { harness.MakeLeader(t, cluster, cluster.Members[1]) })
	harness.SameHashes(t, cluster)
}
