package requests

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// A watcher is created for each scan that could have run, so a schedule that always returns
// to the oldest revision never reaches the events. They are too many for a selective scan.
func TestWatchCatchesUpBesideArrivals(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{Args: []string{"--unsafe-no-fsync"}})
	if !s.IsChorad() {
		t.Skip("etcd scans for all watchers at once")
	}
	for range 300 {
		s.txn(t, largePut("busy", strings.Repeat("v", 150000), 0))
	}
	for range 2100 {
		s.txn(t, largePut("quiet", "changed", 0))
	}
	stream := s.watch(t)
	create := func() {
		harness.RequireOK(t, 0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: []byte("quiet"), StartRevision: 1}}}))
	}
	for range 10 {
		create()
	}
	for range 5000 {
		response, err := stream.Recv()
		if len(harness.RequireOK(t, response, err).Events) > 0 && response.WatchId == 0 {
			return
		}
		create()
	}
	t.Error("the first watcher has no event after 5,000 later ones")
}

// The busy watchers fill the stream faster than the client reads it, and always lag by few
// revisions.
func TestWatchFullStreamServesOldWatcher(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{Args: []string{"--unsafe-no-fsync"}})
	for range 11000 {
		s.txn(t, largePut("filler", "", 0))
	}
	s.txn(t, largePut("quiet", "changed", 0))
	stream := s.watch(t, slices.Repeat([]*pb.WatchCreateRequest{{Key: []byte("busy")}}, 8)...)
	for round := range 300 {
		if round == 20 {
			harness.RequireOK(t, 0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: []byte("quiet"), StartRevision: 1}}}))
		}
		s.txn(t, largePut("busy", strings.Repeat("v", 300000), 0))
		for range 4 {
			response, err := stream.Recv()
			if harness.RequireOK(t, response, err).WatchId == 8 && len(response.Events) > 0 {
				return
			}
		}
	}
	t.Error("the old watcher has no event")
}

// 40 deletions are few, but their previous values have 28 MB.
func TestWatchStreamsLongPreviousValues(t *testing.T) {
	t.Parallel()
	s := startLarge(t, harness.Options{})
	if !s.IsChorad() {
		t.Skip("etcd has no memory budget")
	}
	for i := range 40 {
		s.txn(t, largePut(fmt.Sprintf("long/%02d", i), strings.Repeat("l", 700000+i), 0))
	}
	stream := s.watch(t, &pb.WatchCreateRequest{Key: []byte("long/"), RangeEnd: []byte("long0"), PrevKv: true})
	// The client takes no more data until it has received this event.
	s.txn(t, largePut("long/small", strings.Repeat("s", 200000), 0))
	last := s.txn(t, largeDelete("long/", "long0"))
	harness.AwaitCondition(t, s.Server, "the events are queued", func() bool {
		return harness.MetricSum(t, s.Server, "etcd_debugging_mvcc_events_total") == 42
	})
	if held := harness.MetricSum(t, s.Server, `chorad_memory_budget_used_bytes{state="sending"}`); held > 4e6 {
		t.Errorf("the unread responses hold %.0f bytes", held)
	}
	events, _ := eventsUntil(t, stream, 1, last)
	for i, event := range events[0][1:41] {
		if len(event.GetPrevKv().GetValue()) != 700000+i {
			t.Fatalf("deletion %d has a previous value of %d bytes", i, len(event.GetPrevKv().GetValue()))
		}
	}
}
