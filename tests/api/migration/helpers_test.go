// Package migration tests that moving from etcd neither stops writes nor leaves a stale file
// that passes as a backup.
package migration

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

func etcdOptions(t *testing.T, args ...string) harness.Options {
	return harness.Options{Binary: harness.Tool(t, "etcd"), Args: args}
}

// call opens a connection for one request, and repeats the request during an election.
func call[R any](t *testing.T, s *harness.Server, send func(context.Context, *grpc.ClientConn) (R, error)) (response R, err error) {
	t.Helper()
	conn, err := grpc.NewClient(s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*harness.Patience())
	defer cancel()
	harness.Await(t, "a response of "+s.Name, func() bool {
		response, err = send(ctx, conn)
		return status.Code(err) != codes.Unavailable
	})
	return response, err
}

// write puts the keys from `first` to before `end` in one transaction.
func write(t *testing.T, s *harness.Server, first, end, valueBytes int) error {
	t.Helper()
	txn := &pb.TxnRequest{}
	for i := first; i < end; i++ {
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: fmt.Appendf(nil, "k%06d", i), Value: make([]byte, valueBytes)}}})
	}
	_, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.TxnResponse, error) {
		return pb.NewKVClient(conn).Txn(ctx, txn)
	})
	return err
}

// fill puts those keys in transactions of `step` keys.
func fill(t *testing.T, s *harness.Server, first, end, step, valueBytes int) {
	t.Helper()
	for i := first; i < end; i += step {
		harness.Must(t, write(t, s, i, min(i+step, end), valueBytes))
	}
}

func requireKeys(t *testing.T, s *harness.Server, want int) {
	t.Helper()
	got, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.RangeResponse, error) {
		return pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true})
	})
	harness.Must(t, err)
	if got.Count != int64(want) {
		t.Fatalf("%s has %d of %d keys", s.Name, got.Count, want)
	}
}

// switchTo stops the member if it runs, and starts the binary on its directory.
func switchTo(t *testing.T, s *harness.Server, binary string) {
	t.Helper()
	if s.Alive() {
		s.Shutdown(t)
	}
	s.SetBinary(binary)
	s.Restart(t)
}

// requireRefusal starts the stopped member, which must fail with a last log line that matches
// the pattern. It returns the match.
func requireRefusal(t *testing.T, s *harness.Server, pattern string) string {
	t.Helper()
	harness.Must(t, s.Launch())
	harness.Await(t, "the exit of "+s.Name, func() bool { return !s.Alive() })
	lines := strings.Split(strings.TrimSpace(s.Log()), "\n")
	match := regexp.MustCompile(pattern).FindString(lines[len(lines)-1])
	if s.ExitError() == nil || match == "" {
		t.Fatalf("want a failure with %q, got %v:\n%s", pattern, s.ExitError(), s.LogTail(5))
	}
	return match
}

func save(t *testing.T, s *harness.Server) string {
	t.Helper()
	path := filepath.Join(harness.TempDir(t), "snapshot.db")
	s.Etcdctl("snapshot", "save", path).Expect(t, 0, "")
	return path
}

// restore returns a new chorad member, not yet started, whose directory the tool has restored.
func restore(t *testing.T, tool, snapshot string, args ...string) *harness.Server {
	t.Helper()
	s := harness.New(t, harness.Options{Args: args})
	harness.Run(t, tool, "snapshot", "restore", snapshot, "--data-dir", s.DataDir,
		"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
	return s
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
