package harness

// Follows the TTL of a lease in a cluster.

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const CountdownTTL = 3600

type ClusterLease struct {
	T       *testing.T
	Cluster *Cluster
	ID      clientv3.LeaseID
}

func GrantInCluster(t *testing.T, cluster *Cluster) ClusterLease {
	t.Helper()
	granted, err := NewClient(t, Leader(t, cluster)).Grant(Context(t), CountdownTTL)
	MustCall(t)(granted, err)
	return ClusterLease{t, cluster, granted.ID}
}

// AwaitTTL returns the remaining TTL once it is at most the limit.
func (l ClusterLease) AwaitTTL(limit int64) int64 {
	l.T.Helper()
	s := Leader(l.T, l.Cluster)
	client := NewClient(l.T, s)
	var ttl int64
	AwaitCondition(l.T, s, "the lease's TTL falls", func() bool {
		response, err := client.TimeToLive(Context(l.T), l.ID)
		if err == nil {
			ttl = response.TTL
		}
		return err == nil && ttl <= limit
	})
	return ttl
}

func (l ClusterLease) TTL() int64 { return l.AwaitTTL(2 * CountdownTTL) }

// RequireRenewalSurvives renews the lease through a follower, and then changes the leader.
func (l ClusterLease) RequireRenewalSurvives(change func()) {
	l.T.Helper()
	client := NewClient(l.T, Follower(l.T, l.Cluster))
	renewed := time.Now()
	MustCall(l.T)(client.KeepAliveOnce(Context(l.T), l.ID))
	change()
	if ttl := l.TTL(); float64(ttl+1) < CountdownTTL-time.Since(renewed).Seconds() {
		l.T.Fatalf("%d s are left %v after a renewal", ttl, time.Since(renewed))
	}
}
