package access

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

func openWatch(ctx context.Context, t *testing.T, conn *grpc.ClientConn) pb.Watch_WatchClient {
	t.Helper()
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	harness.Must(t, err)
	return stream
}

func send(t *testing.T, stream pb.Watch_WatchClient, request *pb.WatchCreateRequest) {
	t.Helper()
	harness.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
}

func describe(r *pb.WatchResponse) (lines []string) {
	switch {
	case r.CompactRevision != 0:
		return []string{fmt.Sprintf("%d: compacted at %d, revision %d", r.WatchId, r.CompactRevision, r.Header.Revision)}
	case r.Canceled:
		return []string{fmt.Sprintf("%d: canceled %s", r.WatchId, r.CancelReason)}
	case r.Created:
		return []string{fmt.Sprintf("%d: created", r.WatchId)}
	case len(r.Events) == 0:
		return []string{fmt.Sprintf("%d: progress %d", r.WatchId, r.Header.Revision)}
	}
	for _, event := range r.Events {
		lines = append(lines, fmt.Sprintf("%d: event %s", r.WatchId, event.Kv.Value))
	}
	return lines
}

// create adds the stream's first watchers, and returns all later responses.
func create(t *testing.T, stream pb.Watch_WatchClient, requests ...*pb.WatchCreateRequest) *feed {
	t.Helper()
	responses := follow(t, "the stream", func() ([]string, error) {
		response, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		return describe(response), nil
	})
	for _, request := range requests {
		send(t, stream, request)
		responses.expect("created")
	}
	return responses
}

// startThreePrefixes also lets "app" read /b/ and /c/, and returns a function that changes those permissions.
func startThreePrefixes(t *testing.T, args ...string) (*plain, *clientv3.Client, func(prefix string, may bool)) {
	p := startPlain(t, args...)
	root := login(t, p.Endpoint, "root")
	permit := func(prefix string, may bool) {
		t.Helper()
		end := clientv3.GetPrefixRangeEnd(prefix)
		if may {
			harness.MustCall(t)(root.RoleGrantPermission(t.Context(), "app", prefix, end, clientv3.PermissionType(clientv3.PermRead)))
		} else {
			harness.MustCall(t)(root.RoleRevokePermission(t.Context(), "app", prefix, end))
		}
	}
	permit("/b/", true)
	permit("/c/", true)
	return p, root, permit
}

func TestOnlyForbiddenWatchersWait(t *testing.T) {
	t.Parallel()
	p, root, permit := startThreePrefixes(t)
	stream := openWatch(p.as("app"), t, p.conn)
	responses := create(t, stream, &pb.WatchCreateRequest{Key: []byte("/app/k")},
		&pb.WatchCreateRequest{Key: []byte("/b/k"), PrevKv: true}, &pb.WatchCreateRequest{Key: []byte("/c/k")})
	putAll := func(value string) {
		for _, key := range []string{"/b/k", "/c/k", "/app/k"} {
			harness.MustCall(t)(root.Put(t.Context(), key, value))
		}
	}

	permit("/b/", false)
	putAll("one")
	responses.expect("2: event one", "0: event one")
	permit("/c/", false)
	putAll("two")
	responses.expect("0: event two")
	// A new watcher catches up and a compaction passes, while the others are held.
	send(t, stream, &pb.WatchCreateRequest{Key: []byte("/app/k"), StartRevision: 5})
	responses.expect("3: created", "3: event two")
	harness.MustCall(t)(root.Compact(t.Context(), 7))
	harness.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{
		ProgressRequest: &pb.WatchProgressRequest{}}}))
	responses.expectNothing()
	permit("/b/", true)
	responses.expect("1: event one", "1: event two")
	permit("/c/", true)
	responses.expect("2: event two", "-1: progress 7")
}

func TestForbiddenWatcherGetsNoProgress(t *testing.T) {
	t.Parallel()
	p, root, permit := startThreePrefixes(t, "--watch-progress-notify-interval=100ms")
	stream := openWatch(p.as("app"), t, p.conn)
	responses := create(t, stream)
	// until fails at a response that the watcher 0 gets after the revision 1.
	until := func(last string) {
		t.Helper()
		for line := ""; line != last; {
			line = responses.next(harness.Patience())
			if !strings.HasPrefix(line, "1: ") && line != "0: created" && line != "0: progress 1" {
				t.Fatalf("got %q before %q", line, last)
			}
		}
	}
	send(t, stream, &pb.WatchCreateRequest{Key: []byte("/b/k"), ProgressNotify: true})
	send(t, stream, &pb.WatchCreateRequest{Key: []byte("/c/k"), ProgressNotify: true})
	until("1: created")
	permit("/b/", false)
	for i, key := range []string{"/unwatched", "/b/k"} {
		harness.MustCall(t)(root.Put(t.Context(), key, "secret"))
		until(fmt.Sprint("1: progress ", i+2))
		until(fmt.Sprint("1: progress ", i+2))
	}
}

// A revision with many changes is delivered to all watchers that have reached it at once.
func TestForbiddenWatcherGetsNoLargeRevision(t *testing.T) {
	t.Parallel()
	const keys, pairs = 5000, 700
	p, root, permit := startThreePrefixes(t, "--max-txn-ops", fmt.Sprint(keys))
	// One scan visits only some of so many watchers.
	watchers := slices.Repeat([]*pb.WatchCreateRequest{{Key: []byte("/b/k")}, {Key: []byte("/c/"), RangeEnd: []byte("/c0"),
		Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}}}, pairs)
	watchers = append(watchers, &pb.WatchCreateRequest{Key: []byte("/c/k")})
	responses := create(t, openWatch(p.as("app"), t, p.conn), watchers...)
	puts := []clientv3.Op{clientv3.OpPut("/b/k", "held"), clientv3.OpPut("/c/k", "allowed")}
	for len(puts) < keys {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("/c/", len(puts)), ""))
	}
	permit("/b/", false)
	harness.MustCall(t)(root.Txn(t.Context()).Then(puts...).Commit())
	responses.expect("event allowed")
	responses.expectNothing()
	permit("/b/", true)
	responses.expect(slices.Repeat([]string{"event held"}, pairs)...)
}

// A call that waits for a grant must outlast the calls that no grant can help, although these began to wait later.
func TestCallsThatNoGrantCanHelpEndFirst(t *testing.T) {
	t.Parallel()
	waiting, enabled, replaced := startPlain(t), startPlain(t), startPlain(t)
	enabled.root("auth disable", "put /app/key before")
	observer, anonymous := enabled.observe(t.Context()), watch(t.Context(), t, enabled.conn, "/app/")
	observer.expect("before")
	clients := map[*plain]clientv3.WatchChan{}
	for p, next := range map[*plain]int64{enabled: 3, replaced: 2} {
		clients[p] = login(t, p.Endpoint, "app").Watch(harness.Context(t), "/app/key", clientv3.WithCreatedNotify(), clientv3.WithRev(next))
		<-clients[p]
	}
	held := watch(waiting.as("app"), t, waiting.conn, "/app/")
	root, replacer := login(t, waiting.Endpoint, "root"), login(t, replaced.Endpoint, "root")

	harness.MustCall(t)(root.UserRevokeRole(t.Context(), "app", "app"))
	harness.MustCall(t)(root.Put(t.Context(), "/app/key", "held"))
	harness.MustCall(t)(replacer.UserDelete(t.Context(), "app"))
	harness.MustCall(t)(replacer.Put(t.Context(), "/app/key", "after"))
	enabled.root("auth enable", "put /app/key after")
	anonymous.expect(stopped)
	observer.expect(stopped)
	harness.MustCall(t)(replacer.UserAdd(t.Context(), "app", "secret"))
	harness.MustCall(t)(replacer.UserGrantRole(t.Context(), "app", "app"))
	for _, events := range clients {
		if response := <-events; len(response.Events) != 1 || string(response.Events[0].Kv.Value) != "after" {
			t.Fatalf("the Go client got %v, %v", response.Events, response.Err())
		}
	}
	harness.MustCall(t)(root.UserGrantRole(t.Context(), "app", "app"))
	held.expect("held")
}
