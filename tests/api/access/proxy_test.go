package access

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"chorad.tests/api/harness"
)

// proxied is a member behind `etcd grpc-proxy`. Its user "shop" may read /app/ and /other/.
type proxied struct {
	*plain
	address string
	writer  *clientv3.Client
	count   int64 // the last value written
}

func login(t *testing.T, endpoint, user string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Username: user, Password: "secret",
		DialTimeout: harness.Patience(), Logger: harness.QuietLogger})
	harness.Must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func startProxied(t *testing.T, args ...string) *proxied {
	p := &proxied{plain: startPlain(t, args...), address: harness.FreeAddress(t)}
	p.root("user add shop:secret", "role add shop", "role grant-permission shop read /app/ /other0", "user grant-role shop shop")
	harness.RunInBackground(t, harness.Tool(t, "etcd"), "grpc-proxy", "start", "--listen-addr", p.address,
		"--endpoints", p.Endpoint, "--data-dir", harness.TempDir(t))
	p.writer = login(t, p.Endpoint, "root")
	return p
}

// informer reads a prefix and watches it from there. It repeats that without a pause after a
// compaction, and stops at any other error.
type informer struct {
	key         string
	watched     atomic.Int64 // the last value that came as an event
	compactions atomic.Int64
	failure     atomic.Pointer[error]
}

func (i *informer) run(ctx context.Context, client *clientv3.Client, prefix string) error {
	for ctx.Err() == nil {
		list, err := client.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(list.Header.Revision+1)) {
			if errors.Is(response.Err(), rpctypes.ErrCompacted) {
				i.compactions.Add(1)
			} else if response.Err() != nil {
				return response.Err()
			}
			for _, event := range response.Events {
				value, _ := strconv.ParseInt(string(event.Kv.Value), 10, 64)
				i.watched.Store(value)
			}
		}
	}
	return ctx.Err()
}

func (p *proxied) inform(user, prefix string) *informer {
	i, client := &informer{key: prefix + "key"}, login(p.t, p.address, user)
	go func() {
		err := i.run(p.t.Context(), client, prefix)
		i.failure.Store(&err)
	}()
	return i
}

// expectEvents writes until each informer has received a new value as an event.
func (p *proxied) expectEvents(informers ...*informer) {
	p.t.Helper()
	for _, i := range informers {
		before := p.count
		harness.Await(p.t, "an event of "+i.key, func() bool {
			if err := i.failure.Load(); err != nil {
				p.t.Fatalf("the informer of %s: %v", i.key, *err)
			}
			if i.watched.Load() > before {
				return true
			}
			p.count++
			harness.MustCall(p.t)(p.writer.Put(harness.Context(p.t), i.key, fmt.Sprint(p.count)))
			time.Sleep(20 * time.Millisecond)
			return false
		})
	}
}

var withdrawals = map[string]string{
	"user deleted":       "user delete app",
	"role revoked":       "user revoke-role app app",
	"role deleted":       "role delete app",
	"permission revoked": revoke,
}

// The proxy's stream has the token of "app".
func TestProxyClientsOutliveTheFirstUser(t *testing.T) {
	t.Parallel()
	var checks []func()
	// The cases share one wait for the end of the grace period.
	for name, line := range withdrawals {
		p := startProxied(t)
		p.root("role grant-permission app read /other/ --prefix")
		first := p.inform("app", "/app/")
		p.expectEvents(first)
		// This client never cancels, so the others watch again while the proxy still has the canceled watcher.
		create(t, openWatch(p.as("shop"), t, dialPlain(t, p.address)), &pb.WatchCreateRequest{Key: []byte("/app/"), RangeEnd: []byte("/app0")})
		others := []*informer{p.inform("shop", "/other/"), p.inform("shop", "/app/"), p.inform("shop", "/app/")}
		p.expectEvents(others...)
		p.root(line)
		last := p.count
		checks = append(checks, func() {
			t.Log(name)
			p.expectEvents(others[1:]...)
			p.expectEvents(others[0], p.inform("shop", "/app/"))
			harness.Await(t, "the error of the withdrawn user", func() bool { return first.failure.Load() != nil })
			if got := first.watched.Load(); got > last {
				t.Errorf("the withdrawn user has received the value %d", got)
			}
		})
	}
	for _, check := range checks {
		check()
	}
}

func TestProxyClientsIgnoreALaterUser(t *testing.T) {
	t.Parallel()
	p := startProxied(t)
	shop := p.inform("shop", "/app/")
	p.expectEvents(shop)
	p.expectEvents(p.inform("app", "/app/"))
	for _, line := range []string{revoke, "user revoke-role app app", "role delete app", "user delete app"} {
		p.root(line)
		p.expectEvents(shop)
	}
	if n := shop.compactions.Load(); n != 0 {
		t.Errorf("the watch was canceled %d times", n)
	}
}

func TestProxyClientsOutliveEnabledAuth(t *testing.T) {
	t.Parallel()
	p := startProxied(t)
	p.root("auth disable")
	shop := p.inform("shop", "/app/")
	p.expectEvents(shop)
	p.root("auth enable")
	p.expectEvents(shop)
}

// The open watchers continue, but the token can neither create another nor resume them.
func TestProxyClientsOutliveTheFirstToken(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"password changed", "restart", "JWT outdated", "JWT expired"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var args []string
			if ttl, isJWT := map[string]string{"JWT outdated": "1h", "JWT expired": fmt.Sprint(harness.ShortTTL, "s")}[name]; isJWT {
				key := harness.WriteFile(t, filepath.Join(harness.Memory(t), "key"), "a shared secret", 0o600)
				args = []string{"--auth-token", "jwt,sign-method=HS256,priv-key=" + key + ",ttl=" + ttl}
			}
			p := startProxied(t, args...)
			token := p.as("app")
			stream, err := pb.NewWatchClient(dialPlain(t, p.address)).Watch(token, grpc.WaitForReady(true))
			harness.Must(t, err)
			first := create(t, stream, &pb.WatchCreateRequest{Key: []byte("/app/first")})
			shop := p.inform("shop", "/app/")
			p.expectEvents(shop)
			if name != "JWT expired" {
				harness.MustCall(t)(p.writer.UserChangePassword(harness.Context(t), "app", "new"))
			}
			harness.Await(t, "the end of the token", func() bool {
				_, err := pb.NewKVClient(p.conn).Range(token, &pb.RangeRequest{Key: []byte("/app/first")})
				return err != nil
			})
			p.expectEvents(shop)
			if name == "restart" {
				p.Kill()
				p.Restart(t)
			} else {
				p.expectEvents(p.inform("shop", "/app/new/"))
			}
			p.expectEvents(shop)
			first.expect("compacted")
		})
	}
}

// No token allows both prefixes, so the later client gets errors, and the first is not disturbed.
func TestProxyClientBeyondTheFirstToken(t *testing.T) {
	t.Parallel()
	p := startProxied(t)
	first := p.inform("app", "/app/")
	p.expectEvents(first)
	later := p.inform("shop", "/other/")
	harness.Await(t, "two errors", func() bool { return later.compactions.Load() >= 2 })
	p.expectEvents(first)
	if n := first.compactions.Load(); n != 0 {
		t.Errorf("the first watch was canceled %d times", n)
	}
	p.root("role grant-permission app read /other/ --prefix")
	p.expectEvents(later)
}

func dialPlain(t *testing.T, address string, options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient(address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	harness.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func likeProxy(key string, from int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte(key), StartRevision: from, PrevKv: true, ProgressNotify: true}
}

// A client that resumes at or just after the compaction revision must miss no event.
func TestProxyCancellationSkipsNoEvent(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	p.root("put /app/key 2", "put /app/key 3")
	stream := openWatch(p.as("app"), t, p.conn)
	responses := create(t, stream, likeProxy("/app/key", 3))
	responses.expect("0: event 3")
	send(t, stream, likeProxy("/hidden", 3))
	responses.expect("1: created", fmt.Sprint("1: compacted at 2, revision ", math.MaxInt64-1))
	p.root(revoke, "put /app/key 4", "put /app/key 5", "user delete app")
	responses.expect("0: compacted at 3,")
}

func TestOtherClientsAreNotTakenForTheProxy(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	ctx := p.as("app")
	streams := []pb.Watch_WatchClient{
		openWatch(metadata.AppendToOutgoingContext(ctx, "client-api-version", "3.7"), t, p.conn),
		openWatch(ctx, t, dialPlain(t, p.Endpoint, grpc.WithUserAgent("grpc-java-netty/1.60.0"))),
		openWatch(ctx, t, p.conn),
	}
	for i, stream := range streams {
		responses := create(t, stream, &pb.WatchCreateRequest{Key: []byte("/app/key"), PrevKv: i < 2, ProgressNotify: true})
		send(t, stream, likeProxy("/hidden", 0))
		responses.expect("permission denied")
	}
}
