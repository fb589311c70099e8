package migration

// The members of an etcd cluster that has a past.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// oldOptions lets the members change without the usual wait of 5 seconds.
func oldOptions(args ...string) harness.Options {
	return harness.Options{Args: append([]string{"--strict-reconfig-check=false", "--snapshot-count=100"}, args...)}
}

// ownList returns the member's own table, which it also serves as a learner.
func ownList(s *harness.Server) string {
	client := s.HTTP(5 * time.Second)
	defer client.CloseIdleConnections()
	response, err := client.Get(s.PeerURL + "/members")
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	var text strings.Builder
	_, _ = io.Copy(&text, response.Body)
	return text.String()
}

func requireSameList(t *testing.T, s, etcd *harness.Server) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool { return ownList(s) == ownList(etcd) }) {
		t.Fatalf("%s lists\n%s\netcd lists\n%s", s.Name, ownList(s), ownList(etcd))
	}
}

func addLearner(t *testing.T, s *harness.Server, url string) (uint64, error) {
	t.Helper()
	added, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.MemberAddResponse, error) {
		return pb.NewClusterClient(conn).MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{url}, IsLearner: true})
	})
	return added.GetMember().GetID(), err
}

func member(s *harness.Server, command string, id uint64, args ...string) harness.Result {
	return s.Etcdctl(slices.Concat([]string{"member", command, fmt.Sprintf("%x", id)}, args)...)
}

// joinAsLearner adds a member and starts it.
func joinAsLearner(t *testing.T, cluster *harness.Cluster, binary string, args ...string) (*harness.Server, uint64) {
	t.Helper()
	s := cluster.Join(binary)
	s.AddArgs(args...)
	id, err := addLearner(t, cluster.Members[0], s.PeerURL)
	harness.Must(t, err)
	// etcd exits if the first member that it asks does not list it yet.
	for _, other := range cluster.Others(s) {
		harness.Await(t, "the addition on "+other.Name, func() bool {
			return !other.Alive() || strings.Contains(ownList(other), s.PeerURL)
		})
	}
	harness.Must(t, s.Launch())
	return s, id
}

func promote(t *testing.T, cluster *harness.Cluster, s *harness.Server, id uint64) {
	t.Helper()
	harness.Await(t, "the promotion", func() bool { return member(cluster.Members[0], "promote", id).Code == 0 })
	harness.Must(t, s.WaitReady())
}

// outrunLog writes more than the 5,000 entries that an old etcd keeps for a new member.
func outrunLog(t *testing.T, s *harness.Server) {
	t.Helper()
	_, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.PutResponse, error) {
		var writers sync.WaitGroup
		errs := make([]error, 52)
		for i := range errs {
			writers.Go(func() {
				for n := 0; n < 102 && errs[i] == nil; n++ {
					_, errs[i] = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")})
				}
			})
		}
		writers.Wait()
		return nil, cmp.Or(errs...)
	})
	harness.Must(t, err)
}

// requireSnapshotJoin lets chorad join through a snapshot. It must have etcd's members, also after a restart.
func requireSnapshotJoin(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	first := cluster.Members[0]
	outrunLog(t, first)
	s, id := joinAsLearner(t, cluster, "")
	s.AwaitLog(t, "applied snapshot")
	promote(t, cluster, s, id)
	requireSameList(t, s, first)
	switchTo(t, s, harness.Chorad(t))
	requireSameList(t, s, first)
}

// The database of etcd 3.5.1 to 3.5.19 lacks promotions and client URLs.
func TestSnapshotFromEtcdThatGrewThroughLearners(t *testing.T) {
	t.Parallel()
	etcd := harness.OldTool(t, "etcd-3.5.16")
	cluster := harness.StartCluster(t, oldOptions(), etcd)
	second, id := joinAsLearner(t, cluster, etcd)
	promote(t, cluster, second, id)
	requireSnapshotJoin(t, cluster)
}

// The database of etcd 3.4 keeps the members from before a restore.
func TestSnapshotFromRestoredEtcd34(t *testing.T) {
	t.Parallel()
	etcd := harness.OldTool(t, "etcd-3.4")
	cluster := harness.NewCluster(t, oldOptions(), etcd)
	s := cluster.Members[0]
	s.DataDir = filepath.Join(s.DataDir, "restored")
	harness.Run(t, harness.OldTool(t, "etcdctl-3.4"), "snapshot", "restore",
		save(t, harness.Start(t, harness.Options{Binary: etcd})), "--data-dir", s.DataDir, "--name", s.Name,
		"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
	harness.Must(t, cluster.Run())
	requireSnapshotJoin(t, cluster)
}

// refuseLearner leaves a learner in the Raft log that etcd has refused. The cluster is as before.
func refuseLearner(t *testing.T, s *harness.Server) {
	t.Helper()
	id, err := addLearner(t, s, "http://127.0.0.1:1")
	harness.Must(t, err)
	if _, err = addLearner(t, s, "http://127.0.0.1:2"); err == nil || !strings.Contains(err.Error(), "too many learner") {
		t.Fatalf("the second learner: %v", err)
	}
	member(s, "remove", id).Expect(t, 0, "")
}

// chorad's own limit on learners must not change what etcd has decided.
func TestRefusedLearnerStaysRefused(t *testing.T) {
	t.Parallel()
	for _, name := range harness.Size([]string{"etcd-3.5"}, []string{"etcd-3.4", "etcd-3.5", "etcd-3.6", "etcd"}) {
		t.Run("import of "+name, func(t *testing.T) {
			s := harness.StartCluster(t, oldOptions(), harness.OldTool(t, name)).Members[0]
			refuseLearner(t, s)
			fill(t, s, 0, 1, 1, 10)
			want := ownList(s)
			s.AddArgs("--max-learners=2")
			switchTo(t, s, harness.Chorad(t))
			if got := ownList(s); got != want {
				t.Fatalf("chorad lists\n%s\netcd listed\n%s", got, want)
			}
		})
	}
	t.Run("new member", func(t *testing.T) {
		cluster := harness.StartCluster(t, oldOptions(), harness.Tool(t, "etcd-3.5"))
		first := cluster.Members[0]
		first.AwaitLog(t, "set initial cluster version")
		refuseLearner(t, first)
		s, id := joinAsLearner(t, cluster, "", "--max-learners=2")
		promote(t, cluster, s, id)
		requireSameList(t, s, first)
	})
}

// After an update of its URL, etcd 3.5.16 lists a learner as a voter, which Raft does not count.
func TestContradictionStopsTheImport(t *testing.T) {
	t.Parallel()
	etcd := harness.OldTool(t, "etcd-3.5.16")
	s := harness.StartCluster(t, oldOptions("--snapshot-count=5"), etcd).Members[0]
	id, err := addLearner(t, s, "http://127.0.0.1:1")
	harness.Must(t, err)
	member(s, "update", id, "--peer-urls", "http://127.0.0.1:2").Expect(t, 0, "")
	snapshots := strings.Count(s.Log(), "saved snapshot")
	fill(t, s, 0, 20, 1, 10)
	harness.Await(t, "a snapshot", func() bool { return strings.Count(s.Log(), "saved snapshot") > snapshots+1 })
	s.Shutdown(t)

	s.SetBinary(harness.Chorad(t))
	requireRefusal(t, s, fmt.Sprintf("%x is a voter in the member table, but a learner in Raft's.*etcdctl member remove", id))
	if both := fmt.Sprintf(`"member-table":"voters=\(\w+ \w+\) learners=\(\)","raft-configuration":"voters=\(\w+\) learners=\(%x\)"`,
		id); !regexp.MustCompile(both).MatchString(s.Log()) {
		t.Fatal(s.LogTail(5))
	}

	switchTo(t, s, etcd)
	member(s, "remove", id).Expect(t, 0, "")
	switchTo(t, s, harness.Chorad(t))
	requireKeys(t, s, 20)
}

// chorad's update of a learner must not have that effect on etcd.
func TestUpdatedLearnerStaysALearnerInEtcd(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, oldOptions(), "", harness.OldTool(t, "etcd-3.5.16"))
	s := cluster.Members[0]
	id, err := addLearner(t, s, "http://127.0.0.1:1")
	harness.Must(t, err)
	member(s, "update", id, "--peer-urls", "http://127.0.0.1:2").Expect(t, 0, "")
	requireSameList(t, s, cluster.Members[1])
}

// etcd 3.4 accepts a second learner, because it no longer counts the updated one.
func TestImportKeepsVoterThatWasASecondLearner(t *testing.T) {
	t.Parallel()
	etcd := harness.OldTool(t, "etcd-3.4")
	cluster := harness.StartCluster(t, oldOptions(), etcd)
	first := cluster.Members[0]
	updated, updatedID := joinAsLearner(t, cluster, etcd)
	member(first, "update", updatedID, "--peer-urls", updated.PeerURL).Expect(t, 0, "")
	second, id := joinAsLearner(t, cluster, etcd)
	promote(t, cluster, second, id)
	member(first, "remove", updatedID).Expect(t, 0, "")
	cluster.Forget(updated)
	fill(t, first, 0, 1, 1, 10)
	switchTo(t, first, harness.Chorad(t))
	requireSameList(t, first, second)
}

// addAsSecondLearner adds a member while the cluster has another learner, and then removes that one.
func addAsSecondLearner(t *testing.T, cluster *harness.Cluster, binary string) (*harness.Server, uint64) {
	t.Helper()
	first, s := cluster.Members[0], cluster.Join(binary)
	spare, err := addLearner(t, first, "http://127.0.0.1:1")
	harness.Must(t, err)
	id, err := addLearner(t, first, s.PeerURL)
	harness.Must(t, err)
	member(first, "remove", spare).Expect(t, 0, "")
	return s, id
}

// The new member has the default limit of one learner.
func TestJoinAfterTwoLearners(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, oldOptions("--max-learners=2"), etcd)
	first := cluster.Members[0]
	second, id := addAsSecondLearner(t, cluster, etcd)
	harness.Must(t, second.Launch())
	promote(t, cluster, second, id)
	s, id := joinAsLearner(t, cluster, "", "--max-learners=1")
	promote(t, cluster, s, id)
	requireSameList(t, s, first)
}

// The refusal is kept only in memory, so the learner must be stored as soon as it has started.
func TestRefusedLearnerSurvivesARestart(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.NewCluster(t, oldOptions("--max-learners=2"), etcd, "")
	first, s := cluster.Members[0], cluster.Members[1]
	s.AddArgs("--max-learners=1")
	harness.Must(t, cluster.Run())
	second, id := addAsSecondLearner(t, cluster, etcd)
	// The new member could otherwise take its list from chorad, which lacks it so far.
	s.Shutdown(t)
	harness.Must(t, second.Launch())
	second.AwaitLog(t, "starting local member")
	s.Restart(t)
	requireSameList(t, s, first)
	fill(t, first, 0, 110, 1, 10)
	s.AwaitLog(t, "saved snapshot record")
	switchTo(t, s, harness.Chorad(t))
	promote(t, cluster, second, id)
	requireSameList(t, s, first)
}
