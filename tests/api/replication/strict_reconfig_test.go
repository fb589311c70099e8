package replication

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestVoterAwaitingSnapshotIsUnhealthy changes the membership while a connected voter cannot
// receive its snapshot. A change that would need this voter for the quorum must not take effect.
func TestVoterAwaitingSnapshotIsUnhealthy(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--snapshot-count=10",
		"--snapshot-catchup-entries=5", "--election-timeout=2000"}}, harness.ThreeMembers...)
	leader, follower, behind := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	var snapshots atomic.Int64
	cluster.FilterPeerRequests(behind, func(r *http.Request) bool {
		return r.URL.Path == "/raft/snapshot" && snapshots.Add(1) > 0
	})
	harness.Must(t, cluster.Run())
	harness.MakeLeader(t, cluster, leader)
	followerID, behindID := harness.MemberID(t, follower), harness.MemberID(t, behind)
	atLeader, atFollower := harness.NewClient(t, leader), harness.NewClient(t, follower)

	behind.Kill()
	harness.PutKeys(t, atLeader, "away", 400, 10)
	// The leader frees its entries at the next write after a flush, which a hash requests.
	harness.Succeeds(atLeader.HashKV(harness.Context(t), leader.Endpoint, 0))
	harness.PutOnce(t, leader, "next")
	harness.Must(t, behind.Launch())
	harness.Await(t, "a failed snapshot", func() bool { return snapshots.Load() > 0 })

	// A member accepts a learner once all three voters have been connected for long enough.
	newURLs := func() []string { return []string{"http://" + harness.FreeAddress(t)} }
	for _, client := range []*clientv3.Client{atLeader, atFollower} {
		learnerURLs := newURLs()
		harness.Await(t, "the addition of a learner", func() bool {
			added, err := client.MemberAddAsLearner(harness.Context(t), learnerURLs)
			if err == nil {
				harness.Succeeds(client.MemberRemove(harness.Context(t), added.Member.ID))
			}
			return err == nil
		})
	}

	for client, want := range map[*clientv3.Client]error{atLeader: rpctypes.ErrUnhealthy, atFollower: rpctypes.ErrTimeout} {
		if _, err := client.MemberAdd(harness.Context(t), newURLs()); !errors.Is(err, want) {
			t.Fatalf("adding a voter at %s: got %v, want %v", client.Endpoints(), err, want)
		}
		if _, err := client.MemberRemove(harness.Context(t), followerID); !errors.Is(err, want) {
			t.Fatalf("removing a healthy voter at %s: got %v, want %v", client.Endpoints(), err, want)
		}
		harness.Succeeds(client.Put(harness.Context(t), "key", "value"))
		harness.RequireMemberCount(t, client, 3)
	}
	harness.Succeeds(atFollower.MemberRemove(harness.Context(t), behindID))
	harness.RequireMemberCount(t, atLeader, 2)
}
