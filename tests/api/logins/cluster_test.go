// Package logins tests that a simple token stays valid at every member while it is in use, and
// that it ends everywhere otherwise. The tests use the bare stubs, which never log in again.
package logins

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

const (
	shortTTL = harness.ShortTTL * time.Second
	// A token that is unused for this long has expired.
	beyondTTL = shortTTL + 2*time.Second
	badToken  = "etcdserver: invalid auth token"
	password  = "secret"
)

var (
	shortTTLFlag = fmt.Sprint("--auth-token-ttl=", harness.ShortTTL)
	key          = []byte("k")
)

// A cluster has authentication enabled, and the user root.
type cluster struct {
	*harness.Cluster
	t *testing.T
}

func start(t *testing.T, members int, args ...string) *cluster {
	t.Helper()
	options := harness.Options{Args: slices.Concat(args, []string{"--bcrypt-cost=4"})}
	c := &cluster{harness.StartCluster(t, options, make([]string, members)...), t}
	c.addUser("", "root")
	c.enable()
	return c
}

func (c *cluster) context(token string) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*harness.Patience())
	c.t.Cleanup(cancel)
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}

func (c *cluster) dial(s *harness.Server) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

// call repeats the request while the member is unavailable, and returns its first other result.
func (c *cluster) call(s *harness.Server, token string, request func(context.Context, *grpc.ClientConn) error) (err error) {
	c.t.Helper()
	harness.Await(c.t, "a response from "+s.Name, func() bool {
		conn := c.dial(s)
		defer conn.Close()
		err = request(c.context(token), conn)
		return status.Code(err) != codes.Unavailable
	})
	return err
}

// manage sends an Auth request to the first member.
func (c *cluster) manage(token string, request func(context.Context, pb.AuthClient) (any, error)) {
	c.t.Helper()
	err := c.call(c.Members[0], token, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := request(ctx, pb.NewAuthClient(conn))
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) addUser(token, name string) {
	c.t.Helper()
	c.manage(token, func(ctx context.Context, auth pb.AuthClient) (any, error) {
		return auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Password: password})
	})
	c.manage(token, func(ctx context.Context, auth pb.AuthClient) (any, error) {
		return auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: "root"})
	})
}

func (c *cluster) enable() {
	c.t.Helper()
	c.manage("", func(ctx context.Context, auth pb.AuthClient) (any, error) {
		return auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	})
}

func (c *cluster) login(name string) (token string) {
	c.t.Helper()
	c.manage("", func(ctx context.Context, auth pb.AuthClient) (any, error) {
		response, err := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: password})
		token = response.GetToken()
		return response, err
	})
	return token
}

func (c *cluster) get(s *harness.Server, token string) error {
	c.t.Helper()
	return c.call(s, token, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: key})
		return err
	})
}

// flush writes the member's applied entries to its store, so that a restart does not apply them again.
func (c *cluster) flush(s *harness.Server, token string) {
	c.t.Helper()
	c.wantValid("before the flush", token, s)
	harness.Must(c.t, c.call(s, token, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewMaintenanceClient(conn).Hash(ctx, &pb.HashRequest{})
		return err
	}))
}

func (c *cluster) wantValid(what, token string, members ...*harness.Server) {
	c.t.Helper()
	for _, s := range members {
		if err := c.get(s, token); err != nil {
			c.t.Errorf("%s, at %s: %v", what, s.Name, err)
		}
	}
}

func (c *cluster) wantInvalid(what, token string, members ...*harness.Server) {
	c.t.Helper()
	for _, s := range members {
		if err := c.get(s, token); status.Convert(err).Message() != badToken {
			c.t.Errorf("%s, at %s: got %v, want %q", what, s.Name, err, badToken)
		}
	}
}

// crash restarts the member without waiting until it is ready, so that the next request is its first.
func (c *cluster) crash(s *harness.Server) {
	s.Kill()
	harness.Must(c.t, s.Launch())
}

// repeat calls `use` for the duration. It counts the calls, which leaves out the time in which the
// machine is stalled.
func repeat(duration time.Duration, use func()) {
	const pause = 500 * time.Millisecond
	for range duration / pause {
		time.Sleep(pause)
		use()
	}
}
