package startup

// A member that is new, emptied, removed or moved starts while its peers cannot guide it.

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"chorad.tests/api/harness"
)

func requireKeyAbsent(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	client := harness.NewClient(t, s)
	harness.AwaitCondition(t, s, "it serves a read", func() bool {
		got, err := client.Get(harness.Context(t), key)
		if err == nil && got.Count != 0 {
			t.Fatalf("%s has the key %q", s.Name, key)
		}
		return err == nil
	})
}

// The emptied member has acknowledged a write that its only running peer lacks.
func TestStartupEmptiedMemberDoesNotVoteWithEtcd(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.Options{}, etcd, etcd, "")
	sound, stale, s := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	client := harness.NewClient(t, stale)
	harness.AwaitCondition(t, stale, "it lists all client URLs", func() bool {
		list, err := client.MemberList(harness.Context(t), clientv3.WithSerializable())
		return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool {
			return len(m.ClientURLs) == 0
		})
	})
	harness.LeadAt(t, cluster, sound)
	stale.Shutdown(t)
	harness.PutOnce(t, sound, "after")
	cluster.Kill()
	harness.EmptyVolume(t, s)

	harness.LaunchMembers(t, stale)
	harness.AwaitCondition(t, stale, "it responds to peers", func() bool {
		response, err := stale.HTTP(observationTime).Get(stale.PeerURL + "/members")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	s.Existing = true
	harness.LaunchMembers(t, s)
	requireExitStatus1(t, s)
	sound.Restart(t)
	harness.RequireKey(t, stale, "after")
}

// awaitFirstEvent watches the key from the first revision, without a retry.
func awaitFirstEvent(ctx context.Context, conn *grpc.ClientConn, key string) error {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return err
	}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key), StartRevision: 1}}})
	for got := new(pb.WatchResponse); err == nil && len(got.Events) == 0; {
		got, err = stream.Recv()
	}
	return err
}

func TestStartupEarlyCallsOutlastRequestTimeout(t *testing.T) {
	t.Parallel()
	// The server's request timeout is 5 s plus two election timeouts.
	const delay = 7 * time.Second
	cluster := harness.NewCluster(t, harness.Options{Args: fastElections}, harness.ThreeMembers...)
	first := cluster.Members[0]
	harness.Must(t, first.Launch())
	harness.AwaitClientPort(t, first)
	ctx, cancel := context.WithTimeout(context.Background(), delay+harness.Patience())
	defer cancel()
	conn, results := harness.DialPlain(t, first), make(chan error, 2)
	go func() { results <- awaitFirstEvent(ctx, conn, "early") }()
	go func() {
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("early")})
		results <- err
	}()
	select {
	case err := <-results:
		t.Fatalf("a call has returned before the first quorum: %v", err)
	case <-time.After(delay):
	}
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Launch())
	}
	harness.Must(t, errors.Join(<-results, <-results))
}

// The seed's --initial-cluster names only itself, so it founds a second cluster when emptied.
func TestStartupEmptiedSeedRefusesClients(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{harness.AutoRejoinFlag, noReconfigCheckFlag}}, "")
	seed := cluster.Members[0]
	for range 2 {
		added := cluster.Join("")
		harness.MustCall(t)(harness.NewClient(t, seed).MemberAdd(harness.Context(t), []string{added.PeerURL}))
		added.Restart(t)
	}
	harness.PutOnce(t, seed, "before")
	harness.RequireVoters(t, cluster, "before")
	harness.AwaitHistory(t, cluster)
	harness.EmptyVolume(t, seed)
	harness.PutOnce(t, cluster.Members[1], "after")

	harness.LaunchMembers(t, seed)
	harness.AwaitLogs(t, "founded a second cluster", seed)
	harness.AwaitCondition(t, seed, "it refuses reads", func() bool {
		return readCode(t, seed, "before") == codes.Unavailable
	})
	if _, err := pb.NewKVClient(harness.DialPlain(t, seed)).Put(harness.Context(t), &pb.PutRequest{Key: []byte("lost")}); err == nil {
		t.Fatal("the second cluster acknowledges a write")
	}
	harness.RequireKey(t, cluster.Members[1], "before")
}

// At the second startup, no peer can notify the member of its removal.
func TestStartupRemembersRemoval(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, noReconfigCheckFlag)
	s := harness.Follower(t, cluster)
	id := harness.MemberID(t, s)
	s.Shutdown(t)
	harness.MustCall(t)(harness.NewClient(t, harness.Leader(t, cluster)).MemberRemove(harness.Context(t), id))
	harness.LaunchMembers(t, s)
	harness.AwaitExitStatus(t, s)
	harness.AwaitLogs(t, "permanently removed", s)

	cluster.Kill()
	harness.LaunchMembers(t, s)
	harness.AwaitCondition(t, s, "it exits", func() bool {
		if readCode(t, s, "before") == codes.OK {
			t.Fatal("the removed member serves a read")
		}
		return !s.Alive()
	})
	harness.AwaitLogs(t, "permanently removed", s)
}

// No other member is registered at the new URL.
func TestStartupReportsUnregisteredPeerURL(t *testing.T) {
	t.Parallel()
	s := harness.Follower(t, clusterWithHistory(t, false))
	s.Kill()
	s.PeerURL = "http://" + harness.FreeAddress(t)
	s.Restart(t)
	s.AwaitLog(t, "peer URL differs from the registered one")
	harness.AwaitCondition(t, s, "Status lists no error", func() bool {
		status, err := harness.MemberStatus(s)
		return err == nil && len(status.Errors) == 0
	})
}
