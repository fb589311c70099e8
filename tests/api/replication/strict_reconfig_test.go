package replication

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

var shortLog = harness.Options{Args: []string{"--snapshot-count=10", "--snapshot-catchup-entries=5", "--election-timeout=2000"}}

// snapshotFilter fails the snapshots for one member, and optionally the streams that one peer dials.
type snapshotFilter struct {
	snapshots atomic.Int64
	dialer    atomic.Uint64
}

func (f *snapshotFilter) blocks(r *http.Request) bool {
	if r.URL.Path == "/raft/snapshot" {
		f.snapshots.Add(1)
		return true
	}
	return strings.HasPrefix(r.URL.Path, "/raft/stream/") && strings.HasSuffix(r.URL.Path, fmt.Sprintf("/%x", f.dialer.Load()))
}

// leaveBehind restarts the member after the leader has freed the entries that it lacks.
func (f *snapshotFilter) leaveBehind(t *testing.T, leader, member *harness.Server) {
	t.Helper()
	member.Kill()
	client := harness.NewClient(t, leader)
	harness.PutKeys(t, client, "away", 280, 10)
	// The leader frees its entries at the next write after a flush, which a hash requests.
	harness.Succeeds(client.HashKV(harness.Context(t), leader.Endpoint, 0))
	harness.PutOnce(t, leader, "next")
	before := f.snapshots.Load()
	harness.Must(t, member.Launch())
	harness.Await(t, "a failed snapshot", func() bool { return f.snapshots.Load() > before })
}

// awaitConnections returns when all voters have been connected to the client's member for long
// enough. The member then accepts a learner.
func awaitConnections(t *testing.T, client *clientv3.Client) {
	t.Helper()
	urls := []string{"http://" + harness.FreeAddress(t)}
	harness.Await(t, "the addition of a learner", func() bool {
		added, err := client.MemberAddAsLearner(harness.Context(t), urls)
		if err == nil {
			harness.Succeeds(client.MemberRemove(harness.Context(t), added.Member.ID))
		}
		return err == nil
	})
}

// requireUnchanged tries to add a fourth voter and to remove a healthy one.
func requireUnchanged(t *testing.T, client *clientv3.Client, healthy uint64, want error) {
	t.Helper()
	if _, err := client.MemberAdd(harness.Context(t), []string{"http://" + harness.FreeAddress(t)}); !errors.Is(err, want) {
		t.Fatalf("adding a voter: got %v, want %v", err, want)
	}
	if _, err := client.MemberRemove(harness.Context(t), healthy); !errors.Is(err, want) {
		t.Fatalf("removing a healthy voter: got %v, want %v", err, want)
	}
	harness.Succeeds(client.Put(harness.Context(t), "key", "value"))
	harness.RequireMemberCount(t, client, 3)
}

// A change that would need a voter without its snapshot for the quorum must not take effect.
func TestVoterAwaitingSnapshot(t *testing.T) {
	t.Parallel()
	for name, leaderDials := range map[string]bool{"connected": true, "connected only to the follower": false} {
		harness.RunParallel(t, name, func(t *testing.T) {
			cluster := harness.NewCluster(t, shortLog, harness.ThreeMembers...)
			leader, follower, behind := cluster.Members[0], cluster.Members[1], cluster.Members[2]
			var filter snapshotFilter
			cluster.FilterPeerRequests(behind, filter.blocks)
			harness.Must(t, cluster.Run())
			harness.MakeLeader(t, cluster, leader)
			followerID, behindID := harness.MemberID(t, follower), harness.MemberID(t, behind)
			atLeader, atFollower := harness.NewClient(t, leader), harness.NewClient(t, follower)
			if !leaderDials {
				filter.dialer.Store(harness.MemberID(t, leader))
			}
			filter.leaveBehind(t, leader, behind)

			if leaderDials {
				awaitConnections(t, atLeader)
			}
			awaitConnections(t, atFollower)
			requireUnchanged(t, atLeader, followerID, rpctypes.ErrUnhealthy)
			requireUnchanged(t, atFollower, followerID, rpctypes.ErrTimeout)

			harness.Succeeds(atFollower.MemberRemove(harness.Context(t), behindID))
			harness.RequireMemberCount(t, atLeader, 2)
		})
	}
}

// The learner has more than the 90 % of the Raft log that etcd requires for a promotion.
func TestLearnerAwaitingSnapshot(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, shortLog, "")
	leader, learner := cluster.Members[0], cluster.Join("")
	client := harness.NewClient(t, leader)
	var filter snapshotFilter
	cluster.FilterPeerRequests(learner, filter.blocks)
	id := harness.Succeeds(client.MemberAddAsLearner(harness.Context(t), []string{learner.PeerURL})).Member.ID
	harness.Must(t, learner.Run())
	for range 16 {
		harness.PutKeys(t, client, "early", 200, 10)
		revision := harness.HeadRevision(t, client)
		harness.Await(t, "the learner to catch up", func() bool {
			status, err := harness.MemberStatus(learner)
			return err == nil && status.Header.Revision == revision
		})
	}
	filter.leaveBehind(t, leader, learner)

	if _, err := client.MemberPromote(harness.Context(t), id); !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
		t.Fatalf("promoting the learner: got %v, want %v", err, rpctypes.ErrMemberLearnerNotReady)
	}
	harness.PutOnce(t, leader, "key")
}
