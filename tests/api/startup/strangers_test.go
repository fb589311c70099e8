package startup

// A client without credentials, or a member of another history, reaches a member at the
// wrong moment.

import (
	"context"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

// An empty store has no members, and has authentication turned off.
func TestStartupEmptyMemberHoldsMembershipCalls(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, requireAllFlag)
	s := cluster.Members[0]
	cluster.Kill()
	harness.EmptyVolume(t, s)
	harness.LaunchMembers(t, s)
	harness.AwaitClientPort(t, s)
	ctx, cancel := context.WithTimeout(context.Background(), observationTime)
	defer cancel()
	list, err := pb.NewClusterClient(harness.DialPlain(t, s)).MemberList(ctx, &pb.MemberListRequest{})
	if status.Code(err) != codes.DeadlineExceeded {
		t.Fatalf("%v, %v", list, err)
	}
}

func TestStartupOldPeerSparesRebuiltMember(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, "")
	rebuilt, old := cluster.Members[0], cluster.Join("")
	harness.MustCall(t)(harness.NewClient(t, rebuilt).MemberAdd(harness.Context(t), []string{old.PeerURL}))
	old.Restart(t)
	harness.PutOnce(t, old, "old")
	old.Kill()
	harness.EmptyVolume(t, rebuilt)
	launchAndPut(t, "new", rebuilt)
	rebuilt.Shutdown(t)
	launchAndPut(t, "restarted", rebuilt)

	harness.LaunchMembers(t, old)
	harness.AwaitLogs(t, refusedHistory, rebuilt)
	if harness.Eventually(observationTime, func() bool {
		return strings.Contains(rebuilt.Log(), refusesClients)
	}) {
		t.Fatal(rebuilt.LogTail(10))
	}
	harness.RequireKey(t, rebuilt, "new")
}

// The restore derives the founding IDs again, and the old data lists one of them as removed.
func TestStartupOldPeerCannotRemoveRestoredMember(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, harness.AutoRejoinFlag)
	kept, old, replaced := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	harness.EmptyVolume(t, replaced)
	harness.LaunchMembers(t, replaced)
	harness.PutOnce(t, kept, "saved")
	harness.RequireRejoined(t, cluster, "saved", replaced)
	file := saveSnapshotOf(t, kept)
	old.Shutdown(t)
	restoreMembers(t, file, []*harness.Server{kept, replaced})
	launchAndPut(t, "restored", kept, replaced)

	harness.LaunchMembers(t, old)
	harness.AwaitLogs(t, refusedHistory, old)
	if harness.Eventually(observationTime, func() bool {
		return strings.Contains(replaced.Log(), "permanently removed")
	}) {
		t.Fatal(replaced.LogTail(10))
	}
	harness.PutOnce(t, replaced, "after")
}

// etcd reports a removal without comparing identities, so the report may concern an
// earlier cluster with the same IDs. The member exits, as etcd does, but can restart.
func TestStartupForgetsRemovalReportedByOldEtcd(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, etcd, etcd, etcd)
	stale, other, s := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	harness.MakeLeader(t, cluster, stale)
	harness.MustCall(t)(harness.NewClient(t, stale).MemberRemove(harness.Context(t), harness.MemberID(t, s)))
	stale.Shutdown(t)
	for _, m := range []*harness.Server{other, s} {
		harness.EmptyVolume(t, m)
		m.SetBinary(harness.Chorad(t))
	}
	launchAndPut(t, "new", other, s)
	harness.AwaitHistory(t, &harness.Cluster{Members: []*harness.Server{other, s}})

	other.Kill()
	harness.LaunchMembers(t, stale)
	harness.AwaitLogs(t, "permanently removed", s)
	harness.AwaitExitStatus(t, s)
	stale.Kill()
	launchAndPut(t, "restarted", other, s)
	harness.RequireKey(t, s, "new")
}

func TestStartupOldPeerSparesLaterSoleVoter(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, noReconfigCheckFlag)
	s, other, stale := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	removed := []uint64{harness.MemberID(t, stale), harness.MemberID(t, other)}
	cluster.Kill()
	harness.EmptyVolume(t, s)
	harness.EmptyVolume(t, other)
	harness.LaunchMembers(t, s, other)
	harness.AwaitHistory(t, &harness.Cluster{Members: []*harness.Server{s, other}})
	harness.LaunchMembers(t, stale)
	harness.AwaitLogs(t, refusedHistory, s)
	stale.Kill()
	harness.PutOnce(t, s, "new")
	for _, id := range removed {
		harness.MakeLeader(t, &harness.Cluster{Members: []*harness.Server{s, other}}, s)
		harness.MustCall(t)(harness.NewClient(t, s).MemberRemove(harness.Context(t), id))
	}
	if harness.Eventually(observationTime, func() bool { return strings.Contains(s.Log(), refusesClients) }) {
		t.Fatal(s.LogTail(10))
	}
	harness.PutOnce(t, s, "alone")
}

// The old cluster has dropped the directory IDs of its removed members, so the two
// identities do not conflict. They have nothing in common either.
func TestStartupForgetsRemovalReportedByUnrelatedPeer(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, noReconfigCheckFlag)
	stale, others := cluster.Members[0], cluster.Members[1:]
	harness.MakeLeader(t, cluster, stale)
	for _, id := range []uint64{harness.MemberID(t, others[0]), harness.MemberID(t, others[1])} {
		harness.MustCall(t)(harness.NewClient(t, stale).MemberRemove(harness.Context(t), id))
	}
	for _, s := range others {
		harness.AwaitExitStatus(t, s)
		harness.EmptyVolume(t, s)
	}
	stale.Shutdown(t)
	launchAndPut(t, "new", others...)
	harness.AwaitHistory(t, &harness.Cluster{Members: others})

	harness.LaunchMembers(t, stale)
	for _, s := range others {
		harness.AwaitExitStatus(t, s)
	}
	stale.Kill()
	launchAndPut(t, "restarted", others...)
	harness.RequireKey(t, others[0], "new")
}
