package api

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
	client := httpClient(t, sender)
	overwrite := func() {
		for i := range keys {
			succeeds(client.Put(timeout(t), fmt.Sprint(i), value))
		}
		succeeds(client.Compact(timeout(t), headRevision(t, client), clientv3.WithCompactPhysical()))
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
	succeeds(client.MemberAddAsLearner(timeout(t), []string{learner.PeerURL}))
	harness.Must(t, learner.Launch())
	select {
	case <-arrived:
	case <-timeout(t).Done():
		t.Fatal("the leader has sent no snapshot")
	}
	harness.Must(t, learner.Signal(syscall.SIGSTOP))
	defer learner.Kill()

	for range rounds {
		overwrite()
	}
	awaitLogs(t, "failed to create a snapshot for a member", sender)
}
