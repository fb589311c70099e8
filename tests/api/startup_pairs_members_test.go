package api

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
	client := httpClient(t, s)
	awaitCondition(t, s, "it serves a read", func() bool {
		got, err := client.Get(timeout(t), key)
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
	client := httpClient(t, stale)
	awaitCondition(t, stale, "it lists all client URLs", func() bool {
		list, err := client.MemberList(timeout(t), clientv3.WithSerializable())
		return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool {
			return len(m.ClientURLs) == 0
		})
	})
	leadAt(t, cluster, sound)
	stale.Shutdown(t)
	putOnce(t, sound, "after")
	cluster.Kill()
	emptyVolume(t, s)

	launchMembers(t, stale)
	awaitCondition(t, stale, "it responds to peers", func() bool {
		response, err := stale.HTTP(observationTime).Get(stale.PeerURL + "/members")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	s.Existing = true
	launchMembers(t, s)
	requireExitStatus1(t, s)
	sound.Restart(t)
	requireKey(t, stale, "after")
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
	cluster := harness.NewCluster(t, harness.Options{Args: fastElections}, three...)
	first := cluster.Members[0]
	harness.Must(t, first.Launch())
	awaitClientPort(t, first)
	ctx, cancel := context.WithTimeout(context.Background(), delay+harness.Patience())
	defer cancel()
	conn, results := plain(t, first), make(chan error, 2)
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
	cluster := harness.StartCluster(t, harness.Options{Args: []string{autoRejoin, noReconfigCheckFlag}}, "")
	seed := cluster.Members[0]
	for range 2 {
		added := cluster.Join("")
		mustCall(t)(httpClient(t, seed).MemberAdd(timeout(t), []string{added.PeerURL}))
		added.Restart(t)
	}
	putOnce(t, seed, "before")
	requireVoters(t, cluster, "before")
	awaitHistory(t, cluster)
	emptyVolume(t, seed)
	putOnce(t, cluster.Members[1], "after")

	launchMembers(t, seed)
	awaitLogs(t, "founded a second cluster", seed)
	awaitCondition(t, seed, "it refuses reads", func() bool {
		return readCode(t, seed, "before") == codes.Unavailable
	})
	if _, err := pb.NewKVClient(plain(t, seed)).Put(timeout(t), &pb.PutRequest{Key: []byte("lost")}); err == nil {
		t.Fatal("the second cluster acknowledges a write")
	}
	requireKey(t, cluster.Members[1], "before")
}

// At the second startup, no peer can notify the member of its removal.
func TestStartupRemembersRemoval(t *testing.T) {
	t.Parallel()
	cluster := clusterWithHistory(t, false, noReconfigCheckFlag)
	s := follower(t, cluster)
	id := memberID(t, s)
	s.Shutdown(t)
	mustCall(t)(httpClient(t, leader(t, cluster)).MemberRemove(timeout(t), id))
	launchMembers(t, s)
	awaitExitStatus(t, s)
	awaitLogs(t, "permanently removed", s)

	cluster.Kill()
	launchMembers(t, s)
	awaitCondition(t, s, "it exits", func() bool {
		if readCode(t, s, "before") == codes.OK {
			t.Fatal("the removed member serves a read")
		}
		return !s.Alive()
	})
	awaitLogs(t, "permanently removed", s)
}

// No other member is registered at the new URL.
func TestStartupReportsUnregisteredPeerURL(t *testing.T) {
	t.Parallel()
	s := follower(t, clusterWithHistory(t, false))
	s.Kill()
	s.PeerURL = "http://" + harness.FreeAddress(t)
	s.Restart(t)
	s.AwaitLog(t, "peer URL differs from the registered one")
	awaitCondition(t, s, "Status lists no error", func() bool {
		status, err := memberStatus(s)
		return err == nil && len(status.Errors) == 0
	})
}
