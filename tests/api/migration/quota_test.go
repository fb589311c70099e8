package migration

// A member whose store would not fit the quota stops before it affects the cluster.

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// These keys take 80 % of the quota in etcd, and 107 % in chorad.
const (
	quotaFlag = "--quota-backend-bytes=6200000"
	podBytes  = 4200
	pods      = 800
	namedFlag = `--quota-backend-bytes=\d+`
)

// requireWritable checks that the cluster accepts writes and has no alarm.
func requireWritable(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.Must(t, write(t, s, 0, 1, 1))
	s.Etcdctl("alarm", "list").Expect(t, 0, `^\s*$`)
}

// startWithNamedQuota expects the same refusal twice, and then follows its advice.
func startWithNamedQuota(t *testing.T, s *harness.Server, keys int) {
	t.Helper()
	requireRefusal(t, s, namedFlag)
	s.AddArgs(requireRefusal(t, s, namedFlag))
	s.Restart(t)
	requireKeys(t, s, keys)
	requireWritable(t, s)
}

func doctor(t *testing.T, s *harness.Server) string {
	t.Helper()
	return harness.Run(t, harness.Chorad(t), "doctor", "--endpoints", s.ClientURL).Stdout
}

func TestTakeoverAndRestoreNameTheQuota(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, etcdOptions(t, quotaFlag))
	// This takes 96 % in chorad, which leaves too little.
	const keys = pods * 9 / 10
	fill(t, s, 0, keys, 40, podBytes)
	snapshot := save(t, s)
	advice := regexp.MustCompile(`(?s)migration.*(` + namedFlag + `)`).FindStringSubmatch(doctor(t, s))
	if advice == nil {
		t.Fatal(doctor(t, s))
	}

	s.Shutdown(t)
	s.SetBinary(harness.Chorad(t))
	requireRefusal(t, s, namedFlag)
	switchTo(t, s, harness.Tool(t, "etcd"))
	requireKeys(t, s, keys)
	s.AddArgs(advice[1])
	switchTo(t, s, harness.Chorad(t))
	requireWritable(t, s)

	for _, tool := range []string{harness.Chorad(t), harness.Tool(t, "etcdutl")} {
		startWithNamedQuota(t, restore(t, tool, snapshot, quotaFlag), keys)
	}

	// chorad's own snapshot needs no margin, but it has to fit.
	own := save(t, s)
	restore(t, harness.Chorad(t), own, quotaFlag).Restart(t)
	startWithNamedQuota(t, restore(t, harness.Chorad(t), own, "--quota-backend-bytes=3000000"), keys)
}

func TestTakeoverIsNoWorseThanEtcd(t *testing.T) {
	t.Parallel()
	t.Run("smaller in chorad", func(t *testing.T) {
		t.Parallel()
		s := harness.Start(t, etcdOptions(t, "--quota-backend-bytes=4400000"))
		fill(t, s, 0, 500, 20, 8000)
		save(t, s) // commits etcd's database
		if report := doctor(t, s); strings.Contains(report, "migration") {
			t.Error(report)
		}
		switchTo(t, s, harness.Chorad(t))
		requireWritable(t, s)
	})
	t.Run("under an alarm", func(t *testing.T) {
		t.Parallel()
		s := harness.Start(t, etcdOptions(t, "--quota-backend-bytes=1000000"))
		harness.Await(t, "a refused write", func() bool { return write(t, s, 0, 20, podBytes) != nil })
		harness.Await(t, "the alarm", func() bool { return s.Etcdctl("alarm", "list").Stdout != "" })
		switchTo(t, s, harness.Chorad(t))
		s.AwaitLog(t, "needed-quota-bytes")
		requireKeys(t, s, 20)
	})
}

func TestJoinNamesTheQuota(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"log":      {quotaFlag},
		"snapshot": {quotaFlag, "--snapshot-count=5", "--snapshot-catchup-entries=1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := harness.StartCluster(t, harness.Options{Args: args}, harness.Tool(t, "etcd"))
			leader := cluster.Members[0]
			fill(t, leader, 0, pods, 40, podBytes)
			s := cluster.Join(harness.Chorad(t))
			leader.Etcdctl("member", "add", s.Name, "--learner", "--peer-urls", s.PeerURL).Expect(t, 0, "")
			requireRefusal(t, s, namedFlag)
			requireWritable(t, leader)
			s.AddArgs(requireRefusal(t, s, namedFlag))
			harness.Must(t, s.Launch())
			s.AwaitLog(t, "published local member")
			requireWritable(t, leader)
			if strings.Contains(s.Log(), "applied snapshot") != (name == "snapshot") {
				t.Error(s.Log())
			}
		})
	}
}

func TestJoinKeepsTheQuorum(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{quotaFlag}}, harness.Tool(t, "etcd"))
	leader := cluster.Members[0]
	fill(t, leader, 0, pods, 40, podBytes)
	s := cluster.Join(harness.Chorad(t))
	leader.Etcdctl("member", "add", s.Name, "--peer-urls", s.PeerURL).Expect(t, 0, "")
	s.Restart(t)
	s.AwaitLog(t, "the quorum needs this member")
	requireKeys(t, leader, pods)
	requireWritable(t, s)
}

func TestJoinUnderChoradLeaderBesideEtcd(t *testing.T) {
	harness.ReleaseOnly(t)
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.Options{Args: []string{quotaFlag}}, etcd, etcd, etcd)
	leader := cluster.Members[0]
	switchTo(t, leader, harness.Chorad(t))
	fill(t, leader, 0, pods, 40, podBytes)
	status, err := call(t, leader, func(ctx context.Context, conn *grpc.ClientConn) (*pb.StatusResponse, error) {
		return pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	})
	harness.Must(t, err)
	harness.Run(t, harness.Tool(t, "etcdctl"), "--endpoints", strings.Join(cluster.Endpoints(), ","),
		"move-leader", fmt.Sprintf("%x", status.Header.MemberId)).Expect(t, 0, "")
	s := cluster.Join(harness.Chorad(t))
	harness.Await(t, "the new member", func() bool {
		return strings.Contains(leader.Etcdctl("member", "add", s.Name, "--learner", "--peer-urls", s.PeerURL).Stdout, "added")
	})
	requireRefusal(t, s, namedFlag)
}

func TestGrowthBesideEtcd(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.Options{Args: []string{quotaFlag}}, etcd, etcd, etcd)
	other, s := cluster.Members[0], cluster.Members[2]
	switchTo(t, s, harness.Chorad(t))
	switchTo(t, cluster.Members[1], harness.Chorad(t))
	fill(t, other, 0, pods, 40, podBytes)
	requireKeys(t, s, pods)
	requireWritable(t, s)
	requireWritable(t, other)
	s.AwaitLog(t, "as soon as no voter runs etcd")
	if report := doctor(t, s); !regexp.MustCompile(`CRITICAL quota.*last etcd member leaves`).MatchString(report) {
		t.Error(report)
	}
}

func TestFollowerAcceptsLargeSnapshot(t *testing.T) {
	harness.ReleaseOnly(t)
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.StartCluster(t, harness.Options{
		Args: []string{quotaFlag, "--snapshot-count=5", "--snapshot-catchup-entries=1"}}, etcd, etcd, etcd)
	other, s := cluster.Members[0], cluster.Members[2]
	switchTo(t, s, harness.Chorad(t))
	s.Shutdown(t)
	fill(t, other, 0, pods, 40, podBytes)
	// A restart drops the entries that the leader may have queued for the stopped member.
	rest := harness.Cluster{Members: cluster.Others(s)}
	rest.Kill()
	harness.Must(t, rest.Run())
	s.Restart(t)
	requireKeys(t, s, pods)
	requireWritable(t, s)
	s.AwaitLog(t, "needed-quota-bytes")
}
