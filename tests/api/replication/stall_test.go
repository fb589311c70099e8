// Package replication tests changes of the leader, stalled members, and the links between members.
package replication

// Tests of members whose disk is slow or hangs.

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func putOfSize(t *testing.T, client *clientv3.Client, size int) (term uint64) {
	t.Helper()
	response, err := client.Put(harness.Context(t), "key", strings.Repeat("x", size))
	if err != nil {
		t.Fatal(err)
	}
	return response.Header.RaftTerm
}

func awaitStatus(t *testing.T, s *harness.Server, status int, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if !harness.Eventually(harness.Patience(), func() bool {
			return harness.Fetch(t, "GET", s.ClientURL+path).Status == status
		}) {
			t.Fatalf("%s of %s does not return %d", path, s.Name, status)
		}
	}
}

func TestStallOfAllDisks(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "wal", 1500*time.Millisecond)
	first := harness.Leader(t, cluster)
	follower := cluster.Others(first)[0]
	client := harness.NewClient(t, follower)
	term := putOfSize(t, client, 1)
	for _, s := range cluster.Members {
		slow(s, true)
	}
	for range 3 {
		if now := putOfSize(t, client, 1); now != term {
			t.Fatalf("the term changed from %d to %d", term, now)
		}
	}
	awaitStatus(t, follower, http.StatusOK, "/health", "/readyz")

	first.Kill()
	if !harness.Eventually(2*harness.Patience(), func() bool {
		_, err := client.Put(harness.Context(t), "key", "")
		return err == nil
	}) {
		t.Fatal("no election completes on slow disks")
	}
}

// A stopped etcd is as silent as one that waits for a sync.
func TestStallBesideEtcdFollowers(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	cluster := harness.NewCluster(t, harness.Options{}, "", etcd, etcd)
	first := cluster.Members[0]
	slow := harness.DelaySyncs(t, "wal", time.Hour, first)
	harness.Must(t, cluster.Run())
	harness.MakeLeader(t, cluster, first)
	client := harness.NewClient(t, first)
	// A read makes the followers respond to a heartbeat.
	harness.MustCall(t)(client.Get(harness.Context(t), "key"))
	slow(first, true)
	for _, s := range cluster.Others(first) {
		harness.Must(t, s.Signal(syscall.SIGSTOP))
	}
	began := time.Now()
	go func() { _, _ = client.Put(t.Context(), "key", "") }()
	harness.AwaitMetricSum(t, first, "etcd_server_is_leader", func(v float64) bool { return v == 0 })
	if time.Since(began) < 3*time.Second {
		t.Error("the leader gave up, although its followers may be no slower")
	}
	cluster.Kill()
}

func TestStallOfTheLeadersStore(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "kv", time.Hour)
	stalled := harness.Leader(t, cluster)
	client := harness.NewClient(t, cluster.Others(stalled)[0])
	slow(stalled, true)
	for range 100 {
		putOfSize(t, client, 1<<20)
	}
	if harness.Leader(t, cluster) == stalled {
		t.Error("the stalled member still leads")
	}
	awaitStatus(t, stalled, http.StatusServiceUnavailable, "/health", "/readyz")
	slow(stalled, false)
	awaitStatus(t, stalled, http.StatusOK, "/health", "/readyz")
	harness.SameHashes(t, cluster)
}

func TestStallOfTheOnlyMember(t *testing.T) {
	t.Parallel()
	s := harness.New(t, harness.Options{})
	slow := harness.DelaySyncs(t, "wal", time.Hour, s)
	if err := s.Run(); err != nil {
		t.Fatal(err)
	}
	client := harness.NewClient(t, s)
	events := client.Watch(clientv3.WithRequireLeader(t.Context()), "key", clientv3.WithRev(1))
	slow(s, true)
	if _, err := client.Put(harness.Context(t), "key", ""); err == nil {
		t.Fatal("a put succeeded without a sync")
	}
	awaitStatus(t, s, http.StatusServiceUnavailable, "/health", "/readyz")
	awaitStatus(t, s, http.StatusOK, "/health?serializable=true", "/livez")
	slow(s, false)
	awaitStatus(t, s, http.StatusOK, "/health", "/readyz")
	if response := <-events; len(response.Events) != 1 {
		t.Errorf("the watch has no other member to move to, but got %v", response.Err())
	}
}

func TestStallOfAllFollowers(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "wal", time.Hour)
	lead := harness.Leader(t, cluster)
	for _, s := range cluster.Others(lead) {
		slow(s, true)
	}
	if _, err := harness.NewClient(t, lead).Put(harness.Context(t), "key", ""); err == nil {
		t.Fatal("a put succeeded without a quorum")
	}
	awaitStatus(t, lead, http.StatusServiceUnavailable, "/health", "/readyz")
	slow(cluster.Others(lead)[0], false)
	awaitStatus(t, lead, http.StatusOK, "/health", "/readyz")
	slow(cluster.Others(lead)[1], false)
}

func TestStallOfAFollower(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "wal", time.Hour)
	lead, must := harness.Leader(t, cluster), harness.MustCall(t)
	stalled := cluster.Others(lead)[0]
	ctx, cancel := context.WithTimeout(t.Context(), 4*harness.Patience())
	defer cancel()
	client, writer := harness.NewClient(t, stalled), harness.NewClient(t, lead)
	watchStrictly := func() clientv3.WatchChan {
		return client.Watch(clientv3.WithRequireLeader(ctx), "key", clientv3.WithCreatedNotify())
	}
	strict := watchStrictly()
	nextWatchResponse(t, strict)
	plain := client.Watch(ctx, "key", clientv3.WithRev(1))

	// These appends would fill the window of an etcd leader, but not that of chorad.
	slow(stalled, true)
	for range 500 {
		must(writer.Put(ctx, "other", ""))
	}
	awaitStatus(t, stalled, http.StatusServiceUnavailable, "/readyz")
	select {
	case response := <-strict:
		t.Fatalf("the member is not blocked, but the watch that requires a leader got %v", response.Err())
	case <-time.After(3500 * time.Millisecond): // it would end after 2.5 election timeouts
	}
	putOfSize(t, writer, 1)
	nextWatchResponse(t, strict)
	nextWatchResponse(t, plain)

	for range 26 {
		must(writer.Put(ctx, "other", strings.Repeat("x", 1<<20)))
	}
	if response := <-strict; !errors.Is(response.Err(), rpctypes.ErrNoLeader) {
		t.Errorf("the watch that requires a leader got %v", response.Err())
	}
	if response := <-watchStrictly(); !errors.Is(response.Err(), rpctypes.ErrNoLeader) {
		t.Errorf("a new watch that requires a leader got %+v", response)
	}
	must(client.Get(ctx, "key", clientv3.WithSerializable()))
	putOfSize(t, writer, 1)
	slow(stalled, false)
	if response := <-plain; len(response.Events) != 1 {
		t.Errorf("the other watch got %v", response.Err())
	}
}

// An etcd leader sends 512 appends without a response. The follower must redirect before that.
func TestStallUnderAnEtcdLeader(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, harness.Tool(t, "etcd"), "", "")
	first, stalled := cluster.Members[0], cluster.Members[1]
	slow := harness.DelaySyncs(t, "wal", time.Hour, stalled)
	harness.Must(t, cluster.Run())
	harness.MakeLeader(t, cluster, first)
	putOfSize(t, harness.NewClient(t, stalled), 1)
	harness.SameHashes(t, cluster)
	slow(stalled, true)
	defer slow(stalled, false)
	writer := harness.NewClient(t, first)
	for range 500 {
		putOfSize(t, writer, 1)
	}
	harness.AwaitMetricSum(t, stalled, "chorad_redirecting_clients", func(v float64) bool { return v == 1 })
}

// The entries after the hung sync never reach the WAL, so the kill loses them. If the member's
// store had them, it could not restart.
func TestStallAppliesBeforeSync(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "wal", time.Hour)
	stalled := cluster.Others(harness.Leader(t, cluster))[0]
	client := harness.NewClient(t, stalled)
	putOfSize(t, client, 1)
	harness.SameHashes(t, cluster)
	slow(stalled, true)
	for size := range 20 {
		putOfSize(t, client, size)
		response, err := client.Get(harness.Context(t), "key")
		if err != nil || len(response.Kvs[0].Value) != size {
			t.Fatalf("the read after a put of %d bytes got %v, %v", size, response, err)
		}
	}
	// This takes many flush intervals.
	awaitStatus(t, stalled, http.StatusServiceUnavailable, "/readyz")
	putOfSize(t, client, 1)
	stalled.Kill()
	slow(stalled, false)
	stalled.Restart(t)
	harness.SameHashes(t, cluster)
}

func TestStallAfterASnapshot(t *testing.T) {
	t.Parallel()
	const sent = "etcd_network_snapshot_send_success"
	cluster, slow := harness.StartWithDelay(t, "wal", time.Hour, "--snapshot-catchup-entries=10")
	lead := harness.Leader(t, cluster)
	late := cluster.Others(lead)[0]
	client := harness.NewClient(t, lead)
	write := func(count int) {
		t.Helper()
		var writers sync.WaitGroup
		for range 500 {
			writers.Go(func() {
				for range count / 500 {
					if _, err := client.Put(t.Context(), "key", ""); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		writers.Wait()
		// The leader discards only entries that its store has flushed.
		// No metric shows the discarding itself.
		harness.FlushStore(t, client.ActiveConnection())
		time.Sleep(time.Second)
	}
	late.Kill()
	write(2000)
	late.Restart(t)
	harness.AwaitMetricSum(t, lead, sent, func(n float64) bool { return n == 1 })
	harness.SameHashes(t, cluster)

	// For 30 s after a snapshot, the leader keeps its log regardless of the recipient.
	holdEnds := time.After(30 * time.Second)
	slow(late, true)
	write(120000)
	<-holdEnds
	write(2000)
	slow(late, false)
	harness.SameHashes(t, cluster)
	if n := harness.MetricSum(t, lead, sent); n != 1 {
		t.Errorf("the leader sent %v snapshots", n)
	}
}
