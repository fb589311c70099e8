package api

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
	emptyVolume(t, s)
	launchMembers(t, s)
	awaitClientPort(t, s)
	ctx, cancel := context.WithTimeout(context.Background(), observationTime)
	defer cancel()
	list, err := pb.NewClusterClient(plain(t, s)).MemberList(ctx, &pb.MemberListRequest{})
	if status.Code(err) != codes.DeadlineExceeded {
		t.Fatalf("%v, %v", list, err)
	}
}

func TestStartupOldPeerSparesRebuiltMember(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, "")
	rebuilt, old := cluster.Members[0], cluster.Join("")
	mustCall(t)(httpClient(t, rebuilt).MemberAdd(timeout(t), []string{old.PeerURL}))
	old.Restart(t)
	putOnce(t, old, "old")
	old.Kill()
	emptyVolume(t, rebuilt)
	launchAndPut(t, "new", rebuilt)
	rebuilt.Shutdown(t)
	launchAndPut(t, "restarted", rebuilt)

	launchMembers(t, old)
	awaitLogs(t, refusedHistory, rebuilt)
	if harness.Eventually(observationTime, func() bool {
		return strings.Contains(rebuilt.Log(), refusesClients)
	}) {
		t.Fatal(rebuilt.LogTail(10))
	}
	requireKey(t, rebuilt, "new")
}

// The restore derives the founding IDs again, and the old data lists one of them as removed.
func TestStartupOldPeerCannotRemoveRestoredMember(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, autoRejoin)
	kept, old, replaced := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	emptyVolume(t, replaced)
	launchMembers(t, replaced)
	putOnce(t, kept, "saved")
	requireRejoined(t, cluster, "saved", replaced)
	file := saveSnapshotOf(t, kept)
	old.Shutdown(t)
	restoreMembers(t, file, []*harness.Server{kept, replaced})
	launchAndPut(t, "restored", kept, replaced)

	launchMembers(t, old)
	awaitLogs(t, refusedHistory, old)
	if harness.Eventually(observationTime, func() bool {
		return strings.Contains(replaced.Log(), "permanently removed")
	}) {
		t.Fatal(replaced.LogTail(10))
	}
	putOnce(t, replaced, "after")
}

// etcd reports a removal without comparing identities, so the report may concern an
// earlier cluster with the same IDs. The member exits, as etcd does, but can restart.
func TestStartupForgetsRemovalReportedByOldEtcd(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.Options{Args: []string{noReconfigCheckFlag}}, etcd, etcd, etcd)
	stale, other, s := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	lead(t, cluster, stale)
	mustCall(t)(httpClient(t, stale).MemberRemove(timeout(t), memberID(t, s)))
	stale.Shutdown(t)
	for _, m := range []*harness.Server{other, s} {
		emptyVolume(t, m)
		m.SetBinary(harness.Chorad(t))
	}
	launchAndPut(t, "new", other, s)
	awaitHistory(t, &harness.Cluster{Members: []*harness.Server{other, s}})

	other.Kill()
	launchMembers(t, stale)
	awaitLogs(t, "permanently removed", s)
	awaitExitStatus(t, s)
	stale.Kill()
	launchAndPut(t, "restarted", other, s)
	requireKey(t, s, "new")
}

func TestStartupOldPeerSparesLaterSoleVoter(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, noReconfigCheckFlag)
	s, other, stale := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	removed := []uint64{memberID(t, stale), memberID(t, other)}
	cluster.Kill()
	emptyVolume(t, s)
	emptyVolume(t, other)
	launchMembers(t, s, other)
	awaitHistory(t, &harness.Cluster{Members: []*harness.Server{s, other}})
	launchMembers(t, stale)
	awaitLogs(t, refusedHistory, s)
	stale.Kill()
	putOnce(t, s, "new")
	for _, id := range removed {
		lead(t, &harness.Cluster{Members: []*harness.Server{s, other}}, s)
		mustCall(t)(httpClient(t, s).MemberRemove(timeout(t), id))
	}
	if harness.Eventually(observationTime, func() bool { return strings.Contains(s.Log(), refusesClients) }) {
		t.Fatal(s.LogTail(10))
	}
	putOnce(t, s, "alone")
}

// The old cluster has dropped the directory IDs of its removed members, so the two
// identities do not conflict. They have nothing in common either.
func TestStartupForgetsRemovalReportedByUnrelatedPeer(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, noReconfigCheckFlag)
	stale, others := cluster.Members[0], cluster.Members[1:]
	lead(t, cluster, stale)
	for _, id := range []uint64{memberID(t, others[0]), memberID(t, others[1])} {
		mustCall(t)(httpClient(t, stale).MemberRemove(timeout(t), id))
	}
	for _, s := range others {
		awaitExitStatus(t, s)
		emptyVolume(t, s)
	}
	stale.Shutdown(t)
	launchAndPut(t, "new", others...)
	awaitHistory(t, &harness.Cluster{Members: others})

	launchMembers(t, stale)
	for _, s := range others {
		awaitExitStatus(t, s)
	}
	stale.Kill()
	launchAndPut(t, "restarted", others...)
	requireKey(t, others[0], "new")
}
