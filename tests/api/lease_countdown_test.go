package api

// Tests of the time that leases keep when the leader changes.

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const countdownTTL = 3600

type clusterLease struct {
	t       *testing.T
	cluster *harness.Cluster
	id      clientv3.LeaseID
}

func grantInCluster(t *testing.T, cluster *harness.Cluster) clusterLease {
	t.Helper()
	granted, err := httpClient(t, leader(t, cluster)).Grant(timeout(t), countdownTTL)
	mustCall(t)(granted, err)
	return clusterLease{t, cluster, granted.ID}
}

// awaitTTL returns the remaining TTL once it is at most the limit.
func (l clusterLease) awaitTTL(limit int64) int64 {
	l.t.Helper()
	s := leader(l.t, l.cluster)
	client := httpClient(l.t, s)
	var ttl int64
	awaitCondition(l.t, s, "the lease's TTL falls", func() bool {
		response, err := client.TimeToLive(timeout(l.t), l.id)
		if err == nil {
			ttl = response.TTL
		}
		return err == nil && ttl <= limit
	})
	return ttl
}

func (l clusterLease) ttl() int64 { return l.awaitTTL(2 * countdownTTL) }

// requireRenewalSurvives renews the lease through a follower, and then changes the leader.
func (l clusterLease) requireRenewalSurvives(change func()) {
	l.t.Helper()
	client := httpClient(l.t, follower(l.t, l.cluster))
	renewed := time.Now()
	mustCall(l.t)(client.KeepAliveOnce(timeout(l.t), l.id))
	change()
	if ttl := l.ttl(); float64(ttl+1) < countdownTTL-time.Since(renewed).Seconds() {
		l.t.Fatalf("%d s are left %v after a renewal", ttl, time.Since(renewed))
	}
}

func crashLeader(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	s := leader(t, cluster)
	s.Kill()
	leader(t, cluster)
	s.Restart(t)
}

func TestLeaseKeepsTimeInTransfer(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, three...)
	lease := grantInCluster(t, cluster)
	move := func() { lead(t, cluster, follower(t, cluster)) }
	restart := func() {
		s := leader(t, cluster)
		s.Shutdown(t)
		s.Restart(t)
	}
	for _, change := range []func(){move, restart} {
		// On a busy machine, a transfer can time out and end in an ordinary election.
		awaitCondition(t, cluster.Members[0], "a transfer keeps the TTL", func() bool {
			before := lease.awaitTTL(countdownTTL - 4)
			change()
			return lease.ttl() <= before+1
		})
	}
	lease.requireRenewalSurvives(move)
}

func TestLeaseEndsDespiteCrashes(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, three...)
	granted, err := httpClient(t, leader(t, cluster)).Grant(timeout(t), 5)
	mustCall(t)(granted, err)
	for range 30 {
		crashLeader(t, cluster)
		time.Sleep(2 * time.Second)
		if (clusterLease{t, cluster, granted.ID}).ttl() < 0 {
			return
		}
	}
	t.Fatal("each crash restarts the lease's TTL")
}

func TestLeaseRenewalNeedsNoCommit(t *testing.T) {
	t.Parallel()
	cluster, hang := startWithDelay(t, "wal", time.Hour, "--election-timeout=5000")
	lease := grantInCluster(t, cluster)
	next := follower(t, cluster)
	lead(t, cluster, next)
	lease.awaitTTL(countdownTTL - 3)
	for _, s := range cluster.Others(next) {
		hang(s, true)
	}
	mustCall(t)(httpClient(t, next).KeepAliveOnce(timeout(t), lease.id))
}

// An etcd leader ignores countdowns, and passes none on.
func TestLeaseRenewedByEtcdLeader(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", harness.Tool(t, "etcd"))
	lead(t, cluster, cluster.Members[0])
	lease := grantInCluster(t, cluster)
	lease.awaitTTL(countdownTTL - 4)
	lead(t, cluster, cluster.Members[2])
	lease.requireRenewalSurvives(func() {})
	lease.requireRenewalSurvives(func() { lead(t, cluster, cluster.Members[1]) })
	sameHashes(t, cluster)
}
