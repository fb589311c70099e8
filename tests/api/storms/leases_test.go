package storms

import (
	"context"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const (
	holdWarning = "delaying the expiry of leases"
	shortTTL    = 2
)

func grant(t *testing.T, client *clientv3.Client, ttl int64) *clientv3.LeaseGrantResponse {
	t.Helper()
	lease, err := client.Grant(harness.Context(t), ttl)
	harness.Must(t, err)
	return lease
}

func hasExpired(t *testing.T, client *clientv3.Client, lease clientv3.LeaseID) bool {
	t.Helper()
	response, err := client.TimeToLive(harness.Context(t), lease)
	return err == nil && response.GrantedTTL == 0
}

// The agent's only endpoint is a follower, so the leader must learn from it that clients wait.
func TestLeaseOutlastsTheWaitToConnect(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Wrap: fewDescriptors, Args: []string{harness.SteadyLeader}}, "", "", "")
	leader := harness.Leader(t, cluster)
	follower := cluster.Others(leader)[0]
	admin := harness.NewClient(t, leader)
	watchers := fill(t, follower)
	leader.AwaitLog(t, holdWarning)
	lease, abandoned := grant(t, admin, shortTTL), grant(t, admin, shortTTL)
	// The long election timeout raises the minimum TTL.
	time.Sleep(time.Duration(lease.TTL+1) * time.Second)
	closeAll(watchers)
	_, err := harness.NewClient(t, follower).KeepAliveOnce(harness.Context(t), lease.ID)
	harness.Must(t, err)
	harness.Await(t, "the expiry of the abandoned lease", func() bool { return hasExpired(t, admin, abandoned.ID) })
	leader.AwaitLog(t, "leases expire on time again")
}

// floodLogins keeps many logins waiting until the returned function is called.
func floodLogins(t *testing.T, s *harness.Server, password string) (stop func()) {
	t.Helper()
	client := harness.NewClient(t, s)
	ctx, cancel := context.WithCancel(t.Context())
	var logins sync.WaitGroup
	for range 1000 {
		logins.Go(func() {
			for ctx.Err() == nil {
				_, _ = client.Authenticate(ctx, "root", password) // only the load matters
			}
		})
	}
	return func() {
		cancel()
		logins.Wait()
	}
}

func TestOnlyValidLoginsDelayExpiry(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--bcrypt-cost=12"}})
	harness.EnableAuth(t, s)
	stop := floodLogins(t, s, "wrong")
	delays := s.WaitLog(holdWarning, 2*time.Second)
	stop()
	if delays {
		t.Fatal("wrong passwords delay the expiry of leases")
	}
	defer floodLogins(t, s, "secret")()
	s.AwaitLog(t, holdWarning)
	s.AwaitLog(t, `"cause":"password logins"`)
}

// The clients are slow by themselves, so no queue of the member grows.
func TestOnlyManySlowHandshakesDelayExpiry(t *testing.T) {
	t.Parallel()
	files := harness.NewTLSFiles(t)
	files.Issue("agent", nil)
	config := files.Client("agent")
	config.ServerName = "127.0.0.1"
	s := harness.StartTLS(t, "", files.Args()...)
	connectSlowly := func(n int) {
		conns := send(t, s.Endpoint, "", n)
		time.Sleep(2 * time.Second)
		var clients sync.WaitGroup
		for _, conn := range conns {
			// On a stalled machine, some handshakes time out.
			clients.Go(func() { _ = request(conn, config) })
		}
		clients.Wait()
	}
	connectSlowly(50)
	if s.WaitLog(holdWarning, time.Second) {
		t.Fatal("a few slow clients delay the expiry of leases")
	}
	harness.Await(t, "a delay of the expiry", func() bool {
		connectSlowly(400)
		return s.WaitLog(holdWarning, time.Second)
	})
}

func TestFloodCannotKeepALease(t *testing.T) {
	harness.ReleaseOnly(t)
	t.Parallel()
	s := harness.Start(t, harness.Options{Wrap: fewDescriptors})
	admin := harness.NewClient(t, s)
	// A watch keeps this connection from being closed as idle.
	<-admin.Watch(t.Context(), "key", clientv3.WithCreatedNotify())
	sendFrom(t, fleetHosts, s.Endpoint, watchRequest, crowd)
	s.AwaitLog(t, holdWarning)
	lease := grant(t, admin, shortTTL)
	if !harness.Eventually(30*time.Second+harness.Patience(), func() bool { return hasExpired(t, admin, lease.ID) }) {
		t.Fatal("the lease does not expire while clients wait")
	}
}
