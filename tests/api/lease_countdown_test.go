package api

// Tests of the time that leases keep when the leader changes. They compare TTLs of an hour
// before and after, so a slow machine cannot fail them.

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

// requireTimeKept allows three attempts, because a split vote or a paused leader restarts
// the TTL. `prepare` runs before each attempt.
func (l clusterLease) requireTimeKept(prepare, change func()) {
	l.t.Helper()
	for range 3 {
		prepare()
		before := l.awaitTTL(countdownTTL - 4)
		change()
		if after := l.ttl(); after > 0 && after <= before+2 {
			return
		}
	}
	l.t.Fatal("each leader change restarts the lease's TTL")
}

func TestLeaseKeepsTimeInTransfer(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, three...)
	lease := grantInCluster(t, cluster)
	// After a renewal, only the transfer itself can pass the time on.
	lease.requireTimeKept(func() { lease.requireRenewalSurvives(func() {}) },
		func() { lead(t, cluster, follower(t, cluster)) })
	lease.requireRenewalSurvives(func() { crashLeader(t, cluster) })
}

func TestLeaseKeepsTimeInSecondCrash(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, three...)
	crash := func() { crashLeader(t, cluster) }
	grantInCluster(t, cluster).requireTimeKept(crash, crash)
}

// An etcd leader renews the lease without clearing its countdown.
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
