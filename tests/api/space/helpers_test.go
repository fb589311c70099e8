// Package space tests "chorad space", the limits of prefixes, and the size in use.
package space

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func ctx(t *testing.T) context.Context {
	c, cancel := context.WithTimeout(context.Background(), 2*harness.Patience())
	t.Cleanup(cancel)
	return c
}

func connect(t *testing.T, s *harness.Server) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop()})
	harness.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func chorad(t *testing.T, s *harness.Server, args ...string) harness.Result {
	t.Helper()
	return harness.Run(t, harness.Chorad(t), append(args, "--endpoints", s.ClientURL,
		"--dial-timeout", harness.Patience().String(), "--command-timeout", harness.Patience().String())...)
}

// limit repeats the command until every member has responded in time.
func limit(t *testing.T, s *harness.Server, args ...string) harness.Result {
	t.Helper()
	var result harness.Result
	harness.Eventually(harness.Patience(), func() bool {
		result = chorad(t, s, append([]string{"space", "limit"}, args...)...)
		return result.Code != 3
	})
	result.Expect(t, 0, "limit")
	return result
}

func put(t *testing.T, client *clientv3.Client, key string, bytes int) (revision int64, err error) {
	response, err := client.Put(ctx(t), key, strings.Repeat("v", bytes))
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}

func mustPut(t *testing.T, client *clientv3.Client, key string, bytes int) int64 {
	t.Helper()
	revision, err := put(t, client, key, bytes)
	harness.Must(t, err)
	return revision
}

func isRefusal(err error) bool {
	return status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "space limit exceeded")
}

func requireRefusal(t *testing.T, what string, err error) {
	t.Helper()
	if !isRefusal(err) {
		t.Fatalf("%s: got %v instead of a refusal", what, err)
	}
}

func get(t *testing.T, s *harness.Server, path string) string {
	t.Helper()
	response, err := s.HTTP(harness.Patience()).Get(s.ClientURL + path)
	harness.Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	harness.Must(t, err)
	return string(body)
}

type usage struct {
	Prefix, Prefix64 string
	Rows, Keys       int
	Live             int `json:"live_bytes"`
	History          int `json:"history_bytes"`
}

type report struct {
	Rows             []usage
	Smaller, Outside usage
	Overhead         int `json:"overhead_bytes"`
	Size             int `json:"db_size"`
}

// measure also checks that the figures add up to the database.
func measure(t *testing.T, s *harness.Server, args ...string) (r report) {
	t.Helper()
	out := chorad(t, s, append([]string{"space", "-w", "json"}, args...)...).Expect(t, 0, "")
	harness.Must(t, json.Unmarshal([]byte(out), &r))
	sum := r.Overhead
	for _, row := range append(r.Rows, r.Smaller, r.Outside) {
		sum += row.Live + row.History
	}
	if sum != r.Size || r.Overhead == 0 {
		t.Fatalf("the figures add up to %d:\n%s", sum, out)
	}
	return r
}
