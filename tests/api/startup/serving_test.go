package startup

// A member serves clients only while it is a member with data.

import (
	"context"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"chorad.tests/api/harness"
)

const noReconfigCheckFlag = "--strict-reconfig-check=false"

// localCalls need no quorum. Each returns nil unless it has succeeded.
var localCalls = map[string]func(context.Context, *grpc.ClientConn) *pb.ResponseHeader{
	"Range": func(ctx context.Context, conn *grpc.ClientConn) *pb.ResponseHeader {
		got, _ := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("before"), Serializable: true})
		return got.GetHeader()
	},
	"Status": func(ctx context.Context, conn *grpc.ClientConn) *pb.ResponseHeader {
		got, _ := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		return got.GetHeader()
	},
	"Watch": func(ctx context.Context, conn *grpc.ClientConn) *pb.ResponseHeader {
		stream, err := pb.NewWatchClient(conn).Watch(ctx)
		if err != nil || stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: []byte("before")}}}) != nil {
			return nil
		}
		if got, _ := stream.Recv(); got.GetCreated() && !got.GetCanceled() {
			return got.GetHeader()
		}
		return nil
	},
}

// requireSilentUntilCaughtUp starts an empty member and, after a delay, the stopped members
// that it needs to catch up. The first success of each call must include the key "before".
func requireSilentUntilCaughtUp(t *testing.T, s *harness.Server, stopped ...*harness.Server) {
	t.Helper()
	const revision = 2
	harness.Must(t, s.Launch())
	harness.AwaitClientPort(t, s)
	ctx, cancel := context.WithTimeout(context.Background(), observationTime+harness.Patience())
	var clients sync.WaitGroup
	defer cancel()
	defer clients.Wait()
	conn := harness.DialPlain(t, s)
	for name, call := range localCalls {
		clients.Go(func() {
			header := call(ctx, conn)
			for ; header == nil && ctx.Err() == nil; header = call(ctx, conn) {
				time.Sleep(10 * time.Millisecond)
			}
			if header == nil {
				t.Errorf("%s never succeeds", name)
			} else if header.Revision < revision {
				t.Errorf("%s succeeds at revision %d", name, header.Revision)
			}
		})
	}
	time.Sleep(observationTime)
	harness.LaunchMembers(t, stopped...)
}

func TestStartupEmptyMemberServesNothing(t *testing.T) {
	t.Parallel()
	harness.RunParallel(t, "emptied while the others are down", func(t *testing.T) {
		cluster := clusterWithKey(t, false, harness.AutoRejoinFlag, requireAllFlag)
		cluster.Kill()
		harness.EmptyVolume(t, cluster.Members[0])
		requireSilentUntilCaughtUp(t, cluster.Members[0], cluster.Members[1:]...)
	})
	harness.RunParallel(t, "emptied while the others have no leader", func(t *testing.T) {
		cluster := clusterWithKey(t, false, harness.AutoRejoinFlag)
		harness.EmptyVolume(t, cluster.Members[0])
		harness.LeaveOneWithoutLeader(t, cluster.Members[1:])
		requireSilentUntilCaughtUp(t, cluster.Members[0], cluster.Members[2])
	})
	harness.RunParallel(t, "added", func(t *testing.T) {
		cluster := clusterWithKey(t, false, noReconfigCheckFlag)
		leads := harness.Leader(t, cluster)
		remains, stopped := cluster.Others(leads)[0], cluster.Others(leads)[1]
		added := cluster.Join("")
		harness.MustCall(t)(harness.NewClient(t, remains).MemberAdd(harness.Context(t), []string{added.PeerURL}))
		leads.Kill()
		stopped.Kill()
		requireSilentUntilCaughtUp(t, added, leads, stopped)
	})
}

func TestStartupPutBeforeFirstElection(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	first := cluster.Members[0]
	harness.Must(t, first.Launch())
	harness.AwaitClientPort(t, first)
	conn, ctx := harness.DialPlain(t, first), harness.Context(t)
	result := make(chan error, 1)
	go func() {
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("early")})
		result <- err
	}()
	// The member may also hold the connection instead of the call.
	if !harness.Eventually(observationTime, func() bool { return conn.GetState() == connectivity.Ready }) {
		t.Log("the connection is not ready before the first election")
	}
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Launch())
	}
	harness.Must(t, <-result)
	harness.RequireVoters(t, cluster, "early")
}

func TestStartupMemberRemovesItself(t *testing.T) {
	t.Parallel()
	for name, choose := range map[string]func(*testing.T, *harness.Cluster) *harness.Server{
		"leader": harness.Leader, "follower": harness.Follower} {
		harness.RunParallel(t, name, func(t *testing.T) {
			cluster := clusterWithKey(t, false, noReconfigCheckFlag)
			s := choose(t, cluster)
			id := harness.MemberID(t, s)
			harness.MustCall(t)(pb.NewClusterClient(harness.DialPlain(t, s)).MemberRemove(harness.Context(t), &pb.MemberRemoveRequest{ID: id}))
			harness.AwaitExitStatus(t, s)
			cluster.Forget(s)
			harness.RequireVoters(t, cluster, "before")
		})
	}
}
