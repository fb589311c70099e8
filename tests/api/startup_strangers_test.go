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
	shutDownMembers(t, rebuilt)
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
	shutDownMembers(t, old)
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
