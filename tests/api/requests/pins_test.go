package requests

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"chorad.tests/api/harness"
)

var (
	longKeys = &pb.RangeRequest{Key: []byte("long/"), RangeEnd: []byte("long0")}
	manyKeys = &pb.RangeRequest{Key: []byte("many/"), RangeEnd: []byte("many0")}
)

func rangeOp(request *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
}

func withPrevious(op *pb.RequestOp) *pb.RequestOp {
	if put := op.GetRequestPut(); put != nil {
		put.PrevKv = true
	} else {
		op.GetRequestDeleteRange().PrevKv = true
	}
	return op
}

// compactAll compacts at a new revision.
func compactAll(t *testing.T, kv pb.KVClient, physical bool) {
	t.Helper()
	put, err := kv.Put(harness.Context(t), &pb.PutRequest{Key: []byte("other")})
	_, err = kv.Compact(harness.Context(t), &pb.CompactionRequest{
		Revision: harness.RequireOK(t, put, err).Header.Revision, Physical: physical})
	harness.RequireOK(t, 0, err)
}

// sendUnread sends a transaction, and leaves its response in the socket until `meanwhile`
// has returned.
func sendUnread(t *testing.T, s *harness.Server, txn *pb.TxnRequest,
	meanwhile func()) (response *pb.TxnResponse, err error) {
	t.Helper()
	const handled = `grpc_server_handled_total{grpc_code="OK",grpc_method="Txn",` +
		`grpc_service="etcdserverpb.KV",grpc_type="unary"}`
	kv, shut := gatedClient(t, s)
	_, err = kv.Range(harness.Context(t), &pb.RangeRequest{Key: []byte("connect")})
	harness.RequireOK(t, 0, err)
	before := harness.MetricSum(t, s, handled)
	shut.Store(true)
	defer shut.Store(false)
	done := make(chan struct{})
	go func() {
		defer close(done)
		response, err = kv.Txn(harness.Context(t), txn)
	}()
	harness.AwaitCondition(t, s, "the response has begun", func() bool {
		return harness.MetricSum(t, s, handled) > before
	})
	meanwhile()
	shut.Store(false)
	<-done
	return response, err
}

// Each read sees the writes before it and none after it, although its records are read
// after two compactions. The last response has more than 50 MB.
func TestPinnedResponsesEqualEtcds(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	kv, _ := gatedClient(t, s)
	etcd, _ := gatedClient(t, harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd")}))
	fillLong(t, kv)
	fillLong(t, etcd)
	newest := proto.CloneOf(longKeys)
	newest.Limit, newest.SortTarget, newest.SortOrder = 3, pb.RangeRequest_MOD, pb.RangeRequest_DESCEND
	for i, ops := range [][]*pb.RequestOp{
		{rangeOp(longKeys), rangeOp(manyKeys)},
		{rangeOp(longKeys), withPrevious(largePut("long/39", "new", 0)), rangeOp(newest),
			withPrevious(largeDelete("long/00", "long/10")), rangeOp(longKeys),
			largePut("many/00007", "new", 0), rangeOp(manyKeys),
			withPrevious(largeDelete("long/05", "long/39")), largeDelete("many/01", "many0")},
	} {
		txn := &pb.TxnRequest{Success: ops}
		got, err := sendUnread(t, s, txn, func() {
			compactAll(t, kv, false)
			compactAll(t, kv, false)
			_, err := kv.Range(harness.Context(t), &pb.RangeRequest{Key: []byte("long/"), Revision: 5})
			if status.Code(err) != codes.OutOfRange {
				t.Errorf("a new read of a compacted revision: %v", err)
			}
		})
		harness.RequireOK(t, got, err)
		want, err := etcd.Txn(harness.Context(t), txn)
		harness.RequireOK(t, want, err)
		compactAll(t, etcd, false)
		compactAll(t, etcd, false)
		if got.Header, want.Header = nil, nil; !proto.Equal(got, want) {
			t.Errorf("transaction %d: %d bytes differ from etcd's %d", i, proto.Size(got), proto.Size(want))
		}
	}
	compactAll(t, kv, true)
	compactAll(t, etcd, true)
}

// A member near its quota does not wait for readers. gRPC then repeats a read by itself,
// but must not repeat a write.
func TestPinYieldsToQuota(t *testing.T) {
	t.Parallel()
	for want, op := range map[codes.Code]*pb.RequestOp{
		codes.OK:       rangeOp(longKeys),
		codes.Internal: withPrevious(largeDelete("long/", "long0")),
	} {
		s := harness.Start(t, harness.Options{Args: []string{"--quota-backend-bytes=40000000"}})
		if !s.IsChorad() {
			t.Skip("etcd builds responses whole")
		}
		kv, _ := gatedClient(t, s)
		fillLong(t, kv)
		var last int64
		response, err := sendUnread(t, s, &pb.TxnRequest{Success: []*pb.RequestOp{op}}, func() {
			compactAll(t, kv, false)
			for i := range 7 {
				put, err := kv.Put(harness.Context(t), &pb.PutRequest{Key: fmt.Append(nil, "more", i), Value: make([]byte, 1e6)})
				last = harness.RequireOK(t, put, err).Header.Revision
			}
			harness.AwaitLogs(t, "compacting revisions that slow clients are still reading", s)
		})
		if status.Code(err) != want || err == nil && response.Header.Revision != last {
			t.Errorf("got %v at %v, want %v", err, response.GetHeader(), want)
		}
	}
}

func TestGatewayReturnsLargePreviousValues(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	response, err := s.HTTP(harness.Patience()).Post("http://"+harness.ClientAddress(s.Server)+"/v3/kv/deleterange",
		"application/json", strings.NewReader(`{"key":"YS8=","range_end":"YTA=","prev_kv":true}`))
	defer harness.RequireOK(t, response, err).Body.Close()
	var deleted struct {
		Deleted  int                      `json:",string"`
		Previous []struct{ Value []byte } `json:"prev_kvs"`
	}
	harness.RequireOK(t, 0, json.NewDecoder(response.Body).Decode(&deleted))
	if deleted.Deleted != largeKeys || len(deleted.Previous) != largeKeys {
		t.Fatalf("%d deleted, %d previous values", deleted.Deleted, len(deleted.Previous))
	}
	for i, kv := range deleted.Previous {
		if len(kv.Value) != i%1200 {
			t.Fatalf("value %d has %d bytes", i, len(kv.Value))
		}
	}
}
