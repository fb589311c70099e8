package requests

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"chorad.tests/api/harness"
)

// A revision with more than 4,096 changes is streamed from the store.
const largeKeys = 5000

// largeServer has largeKeys keys under each of "a/" and "b/"; the latter have lease 1.
type largeServer struct {
	*harness.Server
	conn *grpc.ClientConn
	kv   pb.KVClient
}

func startLarge(t *testing.T, opts harness.Options) largeServer {
	t.Helper()
	s := largeServer{Server: harness.Start(t, opts)}
	var err error
	s.conn, err = grpc.NewClient("passthrough:///"+s.Endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(1<<16),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
	harness.RequireOK(t, s.conn, err)
	t.Cleanup(func() { s.conn.Close() })
	s.kv = pb.NewKVClient(s.conn)
	_, err = pb.NewLeaseClient(s.conn).LeaseGrant(harness.Context(t), &pb.LeaseGrantRequest{ID: 1, TTL: 3600})
	harness.RequireOK(t, 0, err)
	for first := 0; first < largeKeys; first += 50 {
		var txn pb.TxnRequest
		for i := first; i < first+50; i++ {
			txn.Success = append(txn.Success,
				largePut(fmt.Sprintf("a/%05d", i), strings.Repeat("v", i%1200), 0),
				largePut(fmt.Sprintf("b/%05d", i*7919%largeKeys), "leased", 1))
		}
		_, err = s.kv.Txn(harness.Context(t), &txn)
		harness.RequireOK(t, 0, err)
	}
	return s
}

func largePut(key, value string, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
		RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}}}
}

func largeDelete(key, end string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{
		RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
}

func (s largeServer) txn(t *testing.T, ops ...*pb.RequestOp) int64 {
	t.Helper()
	response, err := s.kv.Txn(harness.Context(t), &pb.TxnRequest{Success: ops})
	return harness.RequireOK(t, response, err).Header.Revision
}

// watch creates the watchers on one stream. Their ids are their indexes.
func (s largeServer) watch(t *testing.T, watchers ...*pb.WatchCreateRequest) pb.Watch_WatchClient {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 6*harness.Patience())
	t.Cleanup(cancel)
	stream, err := pb.NewWatchClient(s.conn).Watch(ctx)
	harness.RequireOK(t, 0, err)
	for _, w := range watchers {
		harness.RequireOK(t, 0, stream.Send(&pb.WatchRequest{
			RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: w}}))
		if response, err := stream.Recv(); err != nil || !response.Created {
			t.Fatalf("creating a watcher: %v, %v", response, err)
		}
	}
	return stream
}

// eventsUntil reads until each watcher has an event of the last revision. It checks
// that only fragments split a revision.
func eventsUntil(t *testing.T, stream pb.Watch_WatchClient, watchers int,
	last int64) (events [][]*mvccpb.Event, fragments int) {
	t.Helper()
	events = make([][]*mvccpb.Event, watchers)
	complete := make([]int64, watchers)
	for slices.Min(complete) < last {
		response, err := stream.Recv()
		id := harness.RequireOK(t, response, err).WatchId
		if len(response.Events) == 0 || response.Events[0].Kv.ModRevision <= complete[id] {
			t.Fatalf("watcher %d: an empty response, or revision %d again", id, complete[id])
		}
		events[id] = append(events[id], response.Events...)
		if response.Fragment {
			fragments++
		} else {
			complete[id] = response.Events[len(response.Events)-1].Kv.ModRevision
		}
	}
	return events, fragments
}

func largeWatchers(start int64) []*pb.WatchCreateRequest {
	all := []*pb.WatchCreateRequest{
		{},
		{PrevKv: true},
		{PrevKv: true, Fragment: true},
		{Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE}},
		{Key: []byte("a/00990"), RangeEnd: []byte("a/01010"), PrevKv: true},
		{Key: []byte("a/01000")},
		{Key: []byte("other")},
	}
	for _, w := range all {
		if w.Key == nil {
			w.Key, w.RangeEnd = []byte("a"), []byte("c")
		}
		w.StartRevision = start
	}
	return all
}

// largeHistory returns the events of live watchers, then those of watchers that start
// in the past, and the hash.
func largeHistory(t *testing.T, s largeServer) (events [][]*mvccpb.Event, hash uint32) {
	watchers := largeWatchers(0)
	live := s.watch(t, watchers...)
	first := s.txn(t, largePut("a/01000", "small", 0))
	s.txn(t, largeDelete("a/01000", "a/04000"), largePut("a/04999", "kept", 0),
		largeDelete("a/04000", "a/04999"), largeDelete("a/", "a/01000"))
	_, err := pb.NewLeaseClient(s.conn).LeaseRevoke(harness.Context(t), &pb.LeaseRevokeRequest{ID: 1})
	harness.RequireOK(t, 0, err)
	last := s.txn(t, largePut("a/01000", "again", 0), largePut("other", "", 0))
	events, fragments := eventsUntil(t, live, len(watchers), last)
	if fragments == 0 {
		t.Error("3 MB of events came without fragments")
	}
	for _, w := range largeWatchers(first) {
		past, _ := eventsUntil(t, s.watch(t, w), 1, last)
		events = append(events, past...)
	}
	response, err := pb.NewMaintenanceClient(s.conn).HashKV(harness.Context(t), &pb.HashKVRequest{})
	return events, harness.RequireOK(t, response, err).Hash
}

// TestLargeRevision compares the events and the hash of large deletes and revocations
// with etcd's.
func TestLargeRevision(t *testing.T) {
	t.Parallel()
	got, hash := largeHistory(t, startLarge(t, harness.Options{}))
	want, etcdHash := largeHistory(t, startLarge(t, harness.Options{Binary: harness.Tool(t, "etcd")}))
	if hash != etcdHash {
		t.Errorf("HashKV is %d, etcd's is %d", hash, etcdHash)
	}
	for i := range want {
		if !proto.Equal(&pb.WatchResponse{Events: got[i]}, &pb.WatchResponse{Events: want[i]}) {
			t.Errorf("watcher %d: %d events differ from etcd's %d", i, len(got[i]), len(want[i]))
		}
	}
}

// TestLargeRevisionProgress checks that a progress response follows the events.
func TestLargeRevisionProgress(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	if !s.IsChorad() {
		t.Skip("etcd may drop the request")
	}
	stream := s.watch(t, largeWatchers(0)[1])
	revision := s.txn(t, largeDelete("a", "c"))
	harness.RequireOK(t, 0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{
		ProgressRequest: &pb.WatchProgressRequest{}}}))
	eventsUntil(t, stream, 1, revision)
	if response, err := stream.Recv(); err != nil || response.WatchId != -1 ||
		response.Header.Revision != revision {
		t.Errorf("progress: %v, %v", response, err)
	}
}

// TestLargeRevisionCompacted compacts past a large revision and the next one, while a
// response waits behind another. Only a new watcher is affected.
func TestLargeRevisionCompacted(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	if !s.IsChorad() {
		t.Skip("etcd builds responses whole")
	}
	stream := s.watch(t, largeWatchers(0)[1], largeWatchers(0)[1])
	revision := s.txn(t, largeDelete("a", "c"))
	last := s.txn(t, largePut("a/next", "", 0))
	compactAll(t, s.kv, false)
	if response, err := s.watch(t, largeWatchers(revision)[1]).Recv(); err != nil || !response.Canceled {
		t.Errorf("a new watcher: %d events, %v", len(response.GetEvents()), err)
	}
	events, _ := eventsUntil(t, stream, 2, last)
	for id, got := range events {
		if len(got) != 2*largeKeys+1 || got[2*largeKeys-1].PrevKv == nil {
			t.Errorf("watcher %d: %d events, or no previous values", id, len(got))
		}
	}
	compactAll(t, s.kv, true)
}

// TestLargeRevisionGateway reads a large revision, and the next one, as JSON.
func TestLargeRevisionGateway(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	encode := base64.StdEncoding.EncodeToString
	request, err := http.NewRequestWithContext(harness.Context(t), "POST", "http://"+s.Endpoint+"/v3/watch",
		strings.NewReader(fmt.Sprintf(`{"create_request":{"key":%q,"range_end":%q,"prev_kv":true}}`,
			encode([]byte("a")), encode([]byte("c")))))
	response, err := http.DefaultClient.Do(harness.RequireOK(t, request, err))
	defer harness.RequireOK(t, response, err).Body.Close()
	decoder := json.NewDecoder(response.Body)
	for i, want := range []int{0, 2 * largeKeys, 1} {
		var item struct{ Result struct{ Events []any } }
		if err := decoder.Decode(&item); err != nil || len(item.Result.Events) != want {
			t.Fatalf("response %d has %d events, want %d: %v", i, len(item.Result.Events), want, err)
		}
		if i == 0 {
			s.txn(t, largeDelete("a", "c"))
			s.txn(t, largePut("a/next", "", 0))
		}
	}
}

// TestLargeRevisionUnrelated compacts past a large delete while a stream is too full to
// catch up. Its watchers on other keys must survive.
func TestLargeRevisionUnrelated(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	stream := s.watch(t, &pb.WatchCreateRequest{Key: []byte("z")},
		&pb.WatchCreateRequest{Key: []byte("0"), RangeEnd: []byte("a/00000")})
	full := s.txn(t, largePut("z", strings.Repeat("v", 1400000), 0))
	s.txn(t, largeDelete("a", "c"))
	_, err := s.kv.Compact(harness.Context(t), &pb.CompactionRequest{Revision: s.txn(t, largePut("y", "", 0))})
	harness.RequireOK(t, 0, err)
	eventsUntil(t, stream, 1, full)
	eventsUntil(t, stream, 2, s.txn(t, largePut("z", "", 0), largePut("1", "", 0)))
}

// TestLargeFanOut checks that an event that many slow watchers share fills the memory
// budget once.
func TestLargeFanOut(t *testing.T) {
	t.Parallel()
	const watchers, size = 50, 1000000
	s := startLarge(t, harness.Options{})
	if !s.IsChorad() {
		t.Skip("etcd has no memory budget")
	}
	var streams []pb.Watch_WatchClient
	for range watchers {
		streams = append(streams, s.watch(t, &pb.WatchCreateRequest{Key: []byte("z")}))
	}
	revision := s.txn(t, largePut("z", strings.Repeat("v", size), 0))
	// One shard queues the event for all streams before it sends the first.
	eventsUntil(t, streams[0], 1, revision)
	sending := harness.MetricSum(t, s.Server, `chorad_memory_budget_used_bytes{state="sending"`)
	if sending < size || sending > 2*size {
		t.Errorf("an event of %d bytes is charged as %.0f", size, sending)
	}
	for _, stream := range streams[1:] {
		eventsUntil(t, stream, 1, revision)
	}
}

// TestLargeProgressNotify has more watchers on one stream than one step notifies.
func TestLargeProgressNotify(t *testing.T) {
	t.Parallel()
	const watchers = 10000
	s := startLarge(t, harness.Options{Args: []string{"--watch-progress-notify-interval=200ms"}})
	stream := s.watch(t)
	go func() {
		for range watchers {
			// A failure ends the stream, which Recv reports.
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: []byte("z"), ProgressNotify: true}}})
		}
	}()
	for notified := map[int64]bool{}; len(notified) < watchers; {
		if response, err := stream.Recv(); !harness.RequireOK(t, response, err).Created {
			notified[response.WatchId] = true
		}
	}
}

// TestLargeSorts runs transactions that sort, and therefore take turns.
func TestLargeSorts(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	op := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{
		Key: []byte("a"), RangeEnd: []byte("c"), SortTarget: pb.RangeRequest_VALUE}}}
	byValue := func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Value, b.Value) }
	var calls sync.WaitGroup
	for range 4 {
		calls.Go(func() {
			response, err := s.kv.Txn(harness.Context(t), &pb.TxnRequest{Success: []*pb.RequestOp{op}})
			if err != nil {
				t.Error(err)
			} else if kvs := response.Responses[0].GetResponseRange().Kvs; len(kvs) != 2*largeKeys ||
				!slices.IsSortedFunc(kvs, byValue) {
				t.Errorf("got %d keys, want %d in order", len(kvs), 2*largeKeys)
			}
		})
	}
	calls.Wait()
}

// TestLargeLeaseKeys lists enough keys of a lease that the calls take turns.
func TestLargeLeaseKeys(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	var calls sync.WaitGroup
	for range 8 {
		calls.Go(func() {
			response, err := pb.NewLeaseClient(s.conn).LeaseTimeToLive(harness.Context(t),
				&pb.LeaseTimeToLiveRequest{ID: 1, Keys: true})
			keys := response.GetKeys()
			if len(keys) != largeKeys || (s.IsChorad() && !slices.IsSortedFunc(keys, bytes.Compare)) {
				t.Errorf("got %d keys, want %d in order: %v", len(keys), largeKeys, err)
			}
		})
	}
	calls.Wait()
}
