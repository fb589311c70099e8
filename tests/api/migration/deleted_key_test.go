package migration

// Every etcd crashes on a put that keeps the value or the lease of a key that its transaction has deleted.

import (
	"context"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// sendPutOfDeletedKey sends such a transaction for the existing key z, and requires an error.
func sendPutOfDeletedKey(t *testing.T, s *harness.Server) {
	t.Helper()
	s.Etcdctl("put", "z", "old").Expect(t, 0, "")
	txn := &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("y"), RangeEnd: []byte{0}}}},
		{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("z"), IgnoreLease: true}}}}}
	_, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.TxnResponse, error) {
		return pb.NewKVClient(conn).Txn(ctx, txn)
	})
	if err == nil || !strings.HasSuffix(err.Error(), "duplicate key given in txn request") {
		t.Errorf("the transaction has ended with %v", err)
	}
}

func TestPutOfADeletedKeyCrashesNoEtcdMember(t *testing.T) {
	t.Parallel()
	c := startMixed(t, "etcd")
	sendPutOfDeletedKey(t, c.Members[0])
	c.compare(nil)
}

// An etcd that returns or joins later would replay the entry.
func TestPutOfADeletedKeyLetsEtcdReturn(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd")
	s := startEtcds(t, etcd, 1).Members[0]
	s.AwaitStorageVersion(t)
	switchTo(t, s, harness.Chorad(t))
	sendPutOfDeletedKey(t, s)
	returnInPlace(t, s, etcd)
	s.Etcdctl("get", "z").Expect(t, 0, "old")
}
