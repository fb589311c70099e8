package api

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// flushStore returns once the member's WAL and store have every entry that it has applied.
// Hash flushes the store, and a flush waits for the WAL.
func flushStore(t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	mustCall(t)(pb.NewMaintenanceClient(conn).Hash(timeout(t), &pb.HashRequest{}))
}

// putOnce waits until the member has acknowledged the write.
func putOnce(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	client := httpClient(t, s)
	var err error
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err = client.Put(timeout(t), key, "yes")
		return err == nil
	}) {
		t.Fatal(err)
	}
}

// putDurably also waits until this member has synced the write, which it may acknowledge
// as soon as two others have.
func putDurably(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	putOnce(t, s, key)
	flushStore(t, httpClient(t, s).ActiveConnection())
}
