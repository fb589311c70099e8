// Package waits tests that a member waits or exits where its startup cannot know enough.
package waits

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

var fast = []string{"--heartbeat-interval=50", "--election-timeout=500"}

func startThree(t *testing.T, args ...string) *harness.Cluster {
	t.Helper()
	return harness.StartCluster(t, harness.Options{Args: append(args, fast...)}, "", "", "")
}

func launch(t *testing.T, members ...*harness.Server) {
	t.Helper()
	for _, s := range members {
		harness.Must(t, s.Launch())
	}
}

// try makes one call on a new connection, which has no reconnect backoff.
func try(s *harness.Server, call func(context.Context, *clientv3.Client) error) bool {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop()})
	if err != nil {
		return false
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return call(ctx, client) == nil
}

func repeat(t *testing.T, s *harness.Server, what string, call func(context.Context, *clientv3.Client) error) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool { return try(s, call) }) {
		t.Fatalf("%s: %s keeps failing\n%s", s.Name, what, s.LogTail(10))
	}
}

func put(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	repeat(t, s, "the put of "+key, func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Put(ctx, key, "value")
		return err
	})
}

// has makes a linearizable read.
func has(t *testing.T, s *harness.Server, key string) (found bool) {
	t.Helper()
	repeat(t, s, "the read of "+key, func(ctx context.Context, client *clientv3.Client) error {
		got, err := client.Get(ctx, key)
		found = err == nil && got.Count == 1
		return err
	})
	return found
}

func requireKey(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	if !has(t, s, key) {
		t.Fatalf("%s has lost the key %q", s.Name, key)
	}
}

func awaitExit(t *testing.T, s *harness.Server, text string) {
	t.Helper()
	harness.Await(t, s.Name+" exits", func() bool { return !s.Alive() })
	if !strings.Contains(s.Log(), text) {
		t.Fatalf("%s has not logged %q\n%s", s.Name, text, s.LogTail(10))
	}
}

func empty(t *testing.T, s *harness.Server) {
	t.Helper()
	s.Kill()
	harness.Must(t, os.RemoveAll(s.DataDir))
}

func recoverDirectory(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.Run(t, s.Binary, "recover", "apply", "--data-dir", s.DataDir, "--confirm").Expect(t, 0, "confirmed")
}
