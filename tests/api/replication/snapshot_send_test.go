package replication

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestFrozenSnapshotRecipientIsAbandoned writes more than the leader may hold while a
// learner reads nothing of its snapshot. It writes gigabytes, so it does not run in parallel.
func TestFrozenSnapshotRecipientIsAbandoned(t *testing.T) {
	const valueBytes, keys, rounds = 1 << 20, 50, 23 // a little more than the limit of 1 GiB
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--unsafe-no-fsync",
		"--snapshot-count=100"}}, "")
	sender, value := cluster.Members[0], strings.Repeat("x", valueBytes)
	sender.DataDir = harness.Disk(t)
	harness.Must(t, cluster.Run())
	client := harness.NewClient(t, sender)
	overwrite := func() {
		for i := range keys {
			harness.Succeeds(client.Put(harness.Context(t), fmt.Sprint(i), value))
		}
		harness.Succeeds(client.Compact(harness.Context(t), harness.HeadRevision(t, client), clientv3.WithCompactPhysical()))
	}
	overwrite()

	learner := cluster.Join("")
	arrived := make(chan struct{})
	announce := sync.OnceFunc(func() { close(arrived) })
	cluster.FilterPeerRequests(learner, func(r *http.Request) bool {
		if r.URL.Path != "/raft/snapshot" {
			return false
		}
		announce()
		<-t.Context().Done()
		return true
	})
	harness.Succeeds(client.MemberAddAsLearner(harness.Context(t), []string{learner.PeerURL}))
	harness.Must(t, learner.Launch())
	select {
	case <-arrived:
	case <-harness.Context(t).Done():
		t.Fatal("the leader has sent no snapshot")
	}
	harness.Must(t, learner.Signal(syscall.SIGSTOP))
	defer learner.Kill()

	for range rounds {
		overwrite()
	}
	harness.AwaitLogs(t, "failed to create a snapshot for a member", sender)
}
