package access

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"chorad.tests/api/harness"
)

const stopped = "server stopped"

func encoded(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// post returns the lines of a streamed HTTP response.
func (p *plain) post(url, token, body string) *feed {
	p.t.Helper()
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, url, strings.NewReader(body))
	harness.Must(p.t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("X-Chorad-Console", "1")
	if token != "" {
		request.Header.Set("Authorization", token)
	}
	response, err := p.HTTP(0).Do(request)
	harness.Must(p.t, err)
	p.t.Cleanup(func() { _ = response.Body.Close() })
	lines := bufio.NewReader(response.Body)
	return follow(p.t, url, func() ([]string, error) {
		line, err := lines.ReadString('\n')
		return strings.Fields(strings.ReplaceAll(line, " ", "_")), err
	})
}

func (p *plain) observe(ctx context.Context) *feed {
	stream, err := v3electionpb.NewElectionClient(p.conn).Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte("/app")})
	harness.Must(p.t, err)
	return follow(p.t, "the observer", func() ([]string, error) {
		response, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		return []string{string(response.Kv.Value)}, nil
	})
}

// lock waits behind the key /app/key.
func (p *plain) lock(ctx context.Context) *feed {
	waiter := follow(p.t, "the lock", func() ([]string, error) {
		_, err := v3lockpb.NewLockClient(p.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/app")})
		if err == nil {
			return []string{"acquired"}, context.Canceled
		}
		return nil, err
	})
	harness.Await(p.t, "the lock's key", func() bool {
		return len(strings.Fields(p.Etcdctl("get", "/app/", "--prefix", "--keys-only", "--user", "root:secret").Stdout)) == 2
	})
	return waiter
}

func TestWithdrawalEndsOpenCalls(t *testing.T) {
	t.Parallel()
	type calls struct{ watch, gateway, observer, lock *feed }
	all := map[string]calls{}
	// The cases share one wait for the end of the grace period.
	for name, lines := range map[string][]string{
		"user deleted":       {"user delete app"},
		"user created again": {"user delete app", "user add app:other", "user grant-role app app"},
		"role revoked":       {"user revoke-role app app"},
		"role deleted":       {"role delete app"},
		"permission revoked": {revoke},
		"write only":         {"role grant-permission app write /app/ --prefix"},
		"part revoked":       {"role grant-permission app read /app/k --prefix", revoke},
		"auth enabled":       {"auth enable"},
	} {
		p := startPlain(t)
		ctx, token := p.as("app"), p.token("app")
		if name == "auth enabled" {
			p.root("auth disable")
			ctx, token = t.Context(), ""
		}
		p.root("put /app/key before")
		c := calls{observer: p.observe(ctx), lock: p.lock(ctx), watch: watch(ctx, t, p.conn, "/app/")}
		c.gateway = p.post(p.ClientURL+"/v3/watch", token, `{"create_request": {"key": "L2FwcC8=", "range_end": "L2FwcDA="}}`)
		c.gateway.expect("created")
		c.observer.expect("before")
		p.root(append(lines, "put /app/key secret")...)
		all[name] = c
	}
	for name, c := range all {
		t.Log(name)
		c.watch.expect("Unavailable desc = etcdserver: " + stopped)
		c.observer.expect(stopped)
		c.lock.expect(stopped)
		if got := c.gateway.next(harness.Patience()); strings.Contains(got, encoded("secret")) || got == "nothing" {
			t.Errorf("the gateway: %s", got)
		}
	}
}

func TestPermissionThatReturnsLeavesNoGap(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	p.root("role grant-permission app read /other/ --prefix", "put /app/key before")
	ctx := p.as("app")
	observer, lock, events := p.observe(ctx), p.lock(ctx), watch(ctx, t, p.conn, "/app/key", "/other/")
	observer.expect("before")
	root, kv := p.as("root"), pb.NewKVClient(p.conn)

	p.root(revoke)
	var revision int64
	for _, value := range []string{"one", "two"} {
		response, err := kv.Put(root, &pb.PutRequest{Key: []byte("/app/key"), Value: []byte(value)})
		harness.Must(t, err)
		revision = response.Header.Revision
	}
	_, err := kv.Compact(root, &pb.CompactionRequest{Revision: revision})
	harness.Must(t, err)
	events.expectNothing()
	p.root(grant)
	events.expect("one", "two")
	observer.expect("two")
	p.root("put /other/key three")
	events.expect("three")
	p.root("del /app/key")
	lock.expect("acquired")
}

func TestHarmlessChangesDisturbNoWatch(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	events := watch(p.as("app"), t, p.conn, "/app/")
	for i, lines := range [][]string{
		{"role grant-permission app read /other/ --prefix", "role revoke-permission app /other/ --prefix"},
		{"role add more", "role grant-permission more read /app/ --prefix", "user grant-role app more", revoke},
		{"user add other:secret", "user delete other"},
		{"auth disable", "auth enable"},
	} {
		p.root(append(lines, fmt.Sprint("put /app/key ", i))...)
		events.expect(fmt.Sprint(i))
	}
	_, err := pb.NewAuthClient(p.conn).UserChangePassword(p.as("root"),
		&pb.AuthUserChangePasswordRequest{Name: "app", Password: "new"})
	harness.Must(t, err)
	p.root("role delete app", "put /app/key last")
	events.expect("last")
}

// A watcher that was created while authentication was off must not pass on an earlier check.
func TestWatcherCreatedWhileAuthWasDisabled(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	stream, err := pb.NewWatchClient(p.conn).Watch(p.as("app"))
	harness.Must(t, err)
	create := func(key string) {
		harness.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}))
		_, err := stream.Recv()
		harness.Must(t, err)
	}
	create("/app/key")
	p.root("auth disable")
	create("/hidden")
	p.root("auth enable", "put /hidden secret", "put /app/key allowed")
	events := follow(t, "the watch", func() ([]string, error) {
		response, err := stream.Recv()
		return []string{response.String()}, err
	})
	events.expect("allowed")
	events.expectNothing()
	harness.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
		CancelRequest: &pb.WatchCancelRequest{WatchId: 1}}}))
	events.expect("canceled")
}

func TestWithdrawalEndsLongReads(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	root, kv := p.as("root"), pb.NewKVClient(p.conn)
	for i := range 200 {
		_, err := kv.Put(root, &pb.PutRequest{Key: fmt.Append(nil, "/app/", i), Value: make([]byte, 50_000)})
		harness.Must(t, err)
	}
	p.root("user add admin:secret", "user grant-role admin root")
	keys, err := kv.RangeStream(p.as("app"), &pb.RangeRequest{Key: []byte("/app/"), RangeEnd: []byte("/app0")})
	harness.Must(t, err)
	snapshot, err := pb.NewMaintenanceClient(p.conn).Snapshot(p.as("admin"), &pb.SnapshotRequest{})
	harness.Must(t, err)
	calls := []func() error{
		func() error { _, err := keys.Recv(); return err },
		func() error { _, err := snapshot.Recv(); return err },
	}
	for _, receive := range calls {
		harness.Must(t, receive())
	}
	p.root(revoke, "user revoke-role admin root")
	for _, receive := range calls {
		follow(t, "a long read", func() ([]string, error) { return nil, receive() }).expect(stopped)
	}
}

func TestWithdrawalEndsTheConsolesChanges(t *testing.T) {
	t.Parallel()
	console := "http://" + harness.FreeAddress(t)
	p := startPlain(t, "--listen-console-urls", console)
	root, auth := p.as("root"), pb.NewAuthClient(p.conn)
	lines := p.post(console+"/console/v1/live", p.token("app"), `{"watches": [{"prefix": "/app/"}], "values": 100}`)
	lines.expect("open")
	_, err := auth.UserRevokeRole(root, &pb.AuthUserRevokeRoleRequest{Name: "app", Role: "app"})
	harness.Must(t, err)
	_, err = pb.NewKVClient(p.conn).Put(root, &pb.PutRequest{Key: []byte("/app/key"), Value: []byte("secret")})
	harness.Must(t, err)
	for line := ""; line != "nothing"; line = lines.next(2 * time.Second) {
		if strings.Contains(line, "/app/key") {
			t.Fatal(line)
		}
	}
}
