// Package access tests that withdrawn access ends on open calls, and the "chorad app" commands.
package access

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"chorad.tests/api/harness"
)

// quiet is how long a test waits for something that must not arrive.
const quiet = time.Second

// plain is a member without TLS. Its user "app" may read and write /app/.
type plain struct {
	*harness.Server
	t    *testing.T
	conn *grpc.ClientConn
}

func startPlain(t *testing.T, args ...string) *plain {
	s := harness.Start(t, harness.Options{Args: append(args, "--bcrypt-cost=4")})
	conn, err := grpc.NewClient(s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(1<<16))
	harness.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	p := &plain{s, t, conn}
	p.root("user add root:secret", "user add app:secret", "role add app", grant, "user grant-role app app", "auth enable")
	return p
}

const (
	grant  = "role grant-permission app readwrite /app/ --prefix"
	revoke = "role revoke-permission app /app/ --prefix"
)

// root runs etcdctl once for each line.
func (p *plain) root(lines ...string) {
	p.t.Helper()
	for _, line := range lines {
		p.Etcdctl(append(strings.Fields(line), "--user", "root:secret")...).Expect(p.t, 0, "")
	}
}

// chorad runs a command as root.
func (p *plain) chorad(args ...string) harness.Result {
	p.t.Helper()
	return harness.Run(p.t, harness.Chorad(p.t), append(args, "--endpoints", p.Endpoint,
		"--user", "root:secret", "--command-timeout", harness.Patience().String())...)
}

func (p *plain) token(user string) string {
	p.t.Helper()
	response, err := pb.NewAuthClient(p.conn).Authenticate(p.t.Context(),
		&pb.AuthenticateRequest{Name: user, Password: "secret"})
	harness.Must(p.t, err)
	return response.Token
}

func (p *plain) as(user string) context.Context {
	p.t.Helper()
	return metadata.AppendToOutgoingContext(p.t.Context(), "token", p.token(user))
}

// feed has the values that a call has received, and then its error.
type feed struct {
	t      *testing.T
	name   string
	values chan string
	err    error
}

func follow(t *testing.T, name string, next func() ([]string, error)) *feed {
	f := &feed{t: t, name: name, values: make(chan string, 1000)}
	go func() {
		defer close(f.values)
		for f.err == nil {
			var values []string
			values, f.err = next()
			for _, value := range values {
				f.values <- value
			}
		}
	}()
	return f
}

func (f *feed) next(limit time.Duration) string {
	select {
	case value, isOpen := <-f.values:
		if !isOpen {
			return "error: " + f.err.Error()
		}
		return value
	case <-time.After(limit):
		return "nothing"
	}
}

// expect requires that the next items contain these texts.
func (f *feed) expect(texts ...string) {
	f.t.Helper()
	for _, text := range texts {
		if got := f.next(harness.Patience()); !strings.Contains(got, text) {
			f.t.Fatalf("%s: got %q, want %q", f.name, got, text)
		}
	}
}

func (f *feed) expectNothing() {
	f.t.Helper()
	if got := f.next(quiet); got != "nothing" {
		f.t.Fatalf("%s: got %q, want nothing", f.name, got)
	}
}

// watch does not resume, unlike etcd's client, so it shows what the member does.
func watch(ctx context.Context, t *testing.T, conn *grpc.ClientConn, prefixes ...string) *feed {
	t.Helper()
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	harness.Must(t, err)
	for _, prefix := range prefixes {
		harness.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~")}}}))
		response, err := stream.Recv()
		if err != nil || response.Canceled {
			t.Fatalf("the watch of %s was not created: %v %v", prefix, response, err)
		}
	}
	return follow(t, "the watch", func() (values []string, err error) {
		response, err := stream.Recv()
		for _, event := range response.GetEvents() {
			values = append(values, string(event.Kv.Value))
		}
		return values, err
	})
}

func readAll(t *testing.T, body io.ReadCloser) string {
	t.Helper()
	defer func() { _ = body.Close() }()
	text, err := io.ReadAll(body)
	harness.Must(t, err)
	return string(text)
}
