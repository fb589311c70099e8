package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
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
	mustCall(t)(nil, cluster.Run())
	client := httpClient(t, sender)
	overwrite := func() {
		for i := range keys {
			succeeds(client.Put(timeout(t), fmt.Sprint(i), value))
		}
		succeeds(client.Compact(timeout(t), headRevision(t, client), clientv3.WithCompactPhysical()))
	}
	overwrite()

	learner := cluster.Join("")
	listenURL := learner.PeerURL
	forward := httputil.NewSingleHostReverseProxy(succeeds(url.Parse(listenURL)))
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		w.WriteHeader(http.StatusBadGateway)
	}
	arrived := make(chan struct{})
	announce := sync.OnceFunc(func() { close(arrived) })
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/raft/snapshot" {
			forward.ServeHTTP(w, r.WithContext(t.Context()))
			return
		}
		announce()
		<-t.Context().Done()
	}))
	t.Cleanup(proxy.Close)
	learner.PeerURL = proxy.URL
	learner.Cluster = cluster.Initial()
	learner.AddArgs("--listen-peer-urls", listenURL)
	succeeds(client.MemberAddAsLearner(timeout(t), []string{proxy.URL}))
	mustCall(t)(nil, learner.Launch())
	select {
	case <-arrived:
	case <-timeout(t).Done():
		t.Fatal("the leader has sent no snapshot")
	}
	mustCall(t)(nil, learner.Signal(syscall.SIGSTOP))
	defer learner.Kill()

	for range rounds {
		overwrite()
	}
	awaitLogs(t, "failed to create a snapshot for a member", sender)
}
