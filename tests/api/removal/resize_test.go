// Package removal tests how `cluster remove`, `cluster resize` and `cluster check-upgrade` protect the quorum.
package removal

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

const lockLease = 0x63686f7261640001

var subnets atomic.Int32

// numbered is a cluster whose peer URLs differ only in the member's number.
type numbered struct {
	*harness.Cluster
	t       *testing.T
	pattern string
}

func startNumbered(t *testing.T, binaries ...string) numbered {
	if !harness.IsChorad(harness.Chorad(t)) {
		t.Skip("only chorad has the cluster commands")
	}
	// The strict check would delay every removal by five seconds.
	args := []string{"--heartbeat-interval=50", "--election-timeout=500", "--strict-reconfig-check=false"}
	c := numbered{harness.NewCluster(t, harness.Options{Args: args}, binaries...), t,
		fmt.Sprintf("http://127.2.%d.1{}:%d", subnets.Add(1), harness.FreePorts(t, 1)[0])}
	for n, s := range c.Members {
		s.PeerURL = c.peerURL(n)
	}
	for _, s := range c.Members {
		s.Cluster = c.Initial()
	}
	harness.Must(t, c.Run())
	return c
}

func (c numbered) peerURL(n int) string { return strings.Replace(c.pattern, "{}", strconv.Itoa(n), 1) }

func (c numbered) run(args ...string) harness.Result {
	return harness.Run(c.t, harness.Chorad(c.t), append([]string{"cluster", args[0], "--endpoints",
		c.Members[0].ClientURL, "--timeout", harness.Patience().String()}, args[1:]...)...)
}

func (c numbered) resize(size int, args ...string) harness.Result {
	return c.run(append([]string{"resize", strconv.Itoa(size), c.pattern}, args...)...)
}

func (c numbered) client(s *harness.Server) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop()})
	harness.Must(c.t, err)
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

func (c numbered) status(s *harness.Server) *clientv3.StatusResponse {
	status, err := c.client(s).Status(c.context(), s.Endpoint)
	harness.Must(c.t, err)
	return status
}

func (c numbered) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
	c.t.Cleanup(cancel)
	return ctx
}

func (c numbered) id(s *harness.Server) uint64 { return c.status(s).Header.MemberId }

func (c numbered) makeLeader(leader *harness.Server) {
	id := c.id(leader)
	harness.Await(c.t, leader.Name+" to lead", func() bool {
		for _, s := range c.Members {
			if _, err := c.client(s).MoveLeader(c.context(), id); err == nil {
				return true
			}
		}
		return false
	})
}

func (c numbered) takeLock(ttl int64) {
	_, err := pb.NewLeaseClient(c.client(c.Members[0]).ActiveConnection()).
		LeaseGrant(c.context(), &pb.LeaseGrantRequest{ID: lockLease, TTL: ttl})
	harness.Must(c.t, err)
}

func TestResizeRespectsPriority(t *testing.T) {
	t.Parallel()
	c := startNumbered(t, "", "", "")
	// A command that chose the successor itself would take the last one listed.
	preferred, remote := c.Members[0], c.Members[1]
	if c.id(preferred) > c.id(remote) {
		preferred, remote = remote, preferred
	}
	remote.Kill()
	remote.AddArgs("--leader-priority=0")
	remote.Restart(t)
	c.makeLeader(c.Members[2])
	c.resize(2).Expect(t, 0, "has 2 member")
	id := c.id(preferred)
	harness.Await(t, "the member with a priority to lead", func() bool { return c.status(preferred).Leader == id })
}

// etcd cannot choose a successor. The lease stands for a run that was killed.
func TestResizeEtcdAfterKilledRun(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	c := startNumbered(t, etcd, etcd)
	c.takeLock(3)
	c.makeLeader(c.Members[1])
	c.resize(1).Expect(t, 0, "moved the leadership from "+c.peerURL(1))
	c.Members[0].Etcdctl("lease", "list").Expect(t, 0, "found 0 leases")
}

func TestResizeLock(t *testing.T) {
	t.Parallel()
	c := startNumbered(t, "")
	s := c.Members[0]
	c.resize(2, "--timeout=1ms").Expect(t, 1, "added the learner")
	c.takeLock(600)
	c.resize(1, "--timeout=1ms").Expect(t, 1, "another removal or restart holds the lock")
	c.resize(2, "--remove-only").Expect(t, 0, "has 2 member")
	s.Etcdctl("lease", "revoke", fmt.Sprintf("%x", lockLease)).Expect(t, 0, "revoked")

	// A user who may take the lock but not remove a member releases the lock.
	s.Etcdctl("user", "add", "app:app").Expect(t, 0, "created")
	s.Etcdctl("user", "add", "root:earlier").Expect(t, 0, "created")
	c.run("enable-auth", "--user=root:secret").Expect(t, 0, "authentication is enabled")
	c.resize(1, "--timeout=1ms", "--user=app:app").Expect(t, 1, "MemberRemove: .*permission denied")
	s.Etcdctl("--user=root:secret", "auth", "disable").Expect(t, 0, "Disabled")
	s.Etcdctl("lease", "list").Expect(t, 0, "found 0 leases")

	// NOSPACE forbids the lock, but not the removal.
	_, err := pb.NewMaintenanceClient(c.client(s).ActiveConnection()).Alarm(c.context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: c.id(s), Alarm: pb.AlarmType_NOSPACE})
	harness.Must(t, err)
	c.resize(1).Expect(t, 0, "has 1 member")
}

func TestResizeKeepsQuorum(t *testing.T) {
	t.Parallel()
	c := startNumbered(t, "", "", "", "", "")
	c.makeLeader(c.Members[3])
	c.Members[1].Kill()
	c.Members[2].Kill()
	c.resize(3, "--timeout=1ms", "--command-timeout=10s").Expect(t, 1, "(?s)only 1 of the 3 voters.*First failure: ")
	if list := c.Members[0].Etcdctl("member", "list").Expect(t, 0, ""); strings.Count(list, ", started, ") != 5 {
		t.Fatalf("a member was removed:\n%s", list)
	}
}

// The chart's rollback hook has no password if authentication was enabled by hand.
func TestResizeWithoutPassword(t *testing.T) {
	t.Parallel()
	c := startNumbered(t, "", "", "")
	// The command expects all members on the same client port, as pods are.
	surplus := c.Members[1]
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(surplus.PeerURL, "http://"))
	surplus.Shutdown(t)
	surplus.AddArgs("--listen-client-urls", surplus.ClientURL+","+strings.Replace(c.Members[0].ClientURL, "127.0.0.1", host, 1))
	surplus.Restart(t)
	c.run("enable-auth", "--user=root:secret").Expect(t, 0, "authentication is enabled")
	c.resize(1, "--remove-only").Expect(t, 1, "auth.rootPasswordSecret")
	c.resize(1, "--remove-only", "--best-effort").Expect(t, 1, "Shrink the cluster first")
	c.resize(3, "--remove-only", "--best-effort").Expect(t, 0, "Warning: the membership is unchanged")
}

// The Job of a failed upgrade can still run when the next upgrade returns to the old size.
func TestResizeYieldsToLaterRun(t *testing.T) {
	t.Parallel()
	c := startNumbered(t, "")
	growing := harness.RunInBackground(t, harness.Chorad(t), "cluster", "resize", "2", c.pattern, "--endpoints", c.Members[0].ClientURL)
	if !growing.WaitOutput("cannot promote", harness.Patience()) {
		t.Fatalf("the first run has added no learner:\n%s", growing.Output())
	}
	c.resize(1).Expect(t, 0, "has 1 member")
	if !growing.WaitOutput("was removed during this run", 2*harness.Patience()) || strings.Count(growing.Output(), "added the learner") != 1 {
		t.Fatalf("the first run has not given up:\n%s", growing.Output())
	}
}
