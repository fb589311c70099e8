package replication

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func TestLostProposalsDoNotBlockWrites(t *testing.T) {
	t.Parallel()
	// A request then times out after 15 s.
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--election-timeout=5000"}}, harness.ThreeMembers...)
	member := cluster.Members[2]
	losing := member.LossyPeerPort()
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	// One connection has one shard, and therefore one window.
	client := harness.NewClient(t, member)
	harness.MakeLeader(t, cluster, cluster.Members[0])
	putOfSize(t, client, 1)

	losing.Store(true)
	large, cancel := context.WithCancel(t.Context())
	defer cancel()
	var ended atomic.Int64
	for range 3 {
		go func() {
			_, _ = client.Put(large, "large", strings.Repeat("x", 1450000))
			ended.Add(1)
		}()
	}
	if !harness.Eventually(harness.Patience(), func() bool { return !losing.Load() }) {
		t.Fatal("the proxy lost no proposal")
	}
	// A linearizable read waits until the connection is back.
	if _, err := client.Get(harness.Context(t), "key"); err != nil {
		t.Fatal(err)
	}
	// If each of these waited for its turn to pass the full window, they would take 20 s.
	for range 40 {
		putOfSize(t, client, 1)
	}
	time.Sleep(100 * time.Millisecond)
	if ended.Load() > 0 {
		t.Error("the small puts waited until the lost ones had timed out")
	}
}
