package replication

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestExitDetectedWithoutProxy checks that followers with direct connections
// to a killed leader do not wait for the election timeout.
func TestExitDetectedWithoutProxy(t *testing.T) {
	t.Parallel()
	for _, network := range []string{"tcp", "unix"} {
		t.Run(network, func(t *testing.T) {
			cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
			if network == "unix" {
				dir := harness.TempDir(t)
				for _, s := range cluster.Members {
					s.PeerURL = "unix://" + filepath.Join(dir, s.Name)
				}
				for _, s := range cluster.Members {
					s.Cluster = cluster.Initial()
				}
			}
			if err := cluster.Run(); err != nil {
				t.Fatal(err)
			}
			harness.AwaitStreams(t, cluster)
			victim := harness.Leader(t, cluster)
			victim.Kill()
			for _, s := range cluster.Others(victim) {
				if !s.WaitLog(peerExitLine, harness.Patience()) {
					t.Errorf("%s did not detect the exit\n%s", s.Name, s.LogTail(20))
				}
			}
		})
	}
}

// TestFastFailoverAdmitsLeaderWatches checks that a follower that has seen its leader exit
// refuses a watch that requires a leader no earlier than etcd, which needs an election
// timeout. The leader's watchers reconnect in that time, and a refusal ends them for good.
func TestFastFailoverAdmitsLeaderWatches(t *testing.T) {
	t.Parallel()
	const election = 3 * time.Second
	// The first election is a long one. Its time must not count against the next.
	cluster := harness.StartCluster(t, harness.Options{Args: []string{
		"--initial-election-tick-advance=false",
		fmt.Sprint("--election-timeout=", election.Milliseconds())}}, harness.ThreeMembers...)
	harness.AwaitStreams(t, cluster)
	victim := harness.Leader(t, cluster)
	survivor, other := cluster.Others(victim)[0], cluster.Others(victim)[1]
	watches := pb.NewWatchClient(harness.DialWithoutRetries(t, survivor))

	// Without the other follower, the failover cannot complete.
	other.Kill()
	killed := time.Now()
	victim.Kill()
	survivor.AwaitLog(t, "skipping the election timeout")
	harness.Await(t, "the refusal of a watch", func() bool {
		err := createLeaderWatch(harness.Context(t), watches)
		if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader) {
			t.Fatal(err)
		}
		return err != nil
	})
	if took := time.Since(killed); took < election {
		t.Errorf("a watch was refused only %v after the leader's exit", took)
	}
}

func createLeaderWatch(ctx context.Context, watches pb.WatchClient) error {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	stream, err := watches.Watch(ctx)
	if err != nil {
		return err
	}
	// Recv returns the reason if the stream was refused.
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}})
	_, err = stream.Recv()
	return err
}
