package usedcluster

// Sends requests to one member, and repeats them as a user would.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

func dial(t *testing.T, h *host) *grpc.ClientConn {
	const pause = 20 * time.Millisecond
	security := insecure.NewCredentials()
	if h.TLS() != nil {
		security = credentials.NewTLS(h.TLS())
	}
	conn, err := grpc.NewClient("passthrough:///"+h.Endpoint, grpc.WithTransportCredentials(security),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: harness.Patience(),
			Backoff: backoff.Config{BaseDelay: pause, Multiplier: 1, MaxDelay: pause}}))
	harness.Must(t, err)
	return conn
}

func (h *host) kv() pb.KVClient                   { return pb.NewKVClient(h.conn) }
func (h *host) lease() pb.LeaseClient             { return pb.NewLeaseClient(h.conn) }
func (h *host) auth() pb.AuthClient               { return pb.NewAuthClient(h.conn) }
func (h *host) cluster() pb.ClusterClient         { return pb.NewClusterClient(h.conn) }
func (h *host) maintenance() pb.MaintenanceClient { return pb.NewMaintenanceClient(h.conn) }

func isOneOf(err error, kinds ...error) bool {
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}

func (l *lab) needsLogin(err error) bool {
	// Without a token, the certificate counts as a user with an empty name.
	if l.site.clients == passwordClients && l.token == "" && errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
		return true
	}
	// etcd does not translate these errors in every call, so only their ends are the same.
	return err != nil && slices.ContainsFunc([]string{"invalid auth token", "user name is empty", "revision of auth store is old", "revision in header is old"},
		func(text string) bool { return strings.HasSuffix(err.Error(), text) })
}

// isTransient reports whether an election, a startup or an old cluster version explains the error.
func isTransient(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.Canceled ||
		errors.Is(err, rpctypes.ErrGRPCNotCapable) ||
		code == codes.Unknown && slices.ContainsFunc([]string{"context deadline exceeded", "proposal dropped", "leader changed", "timed out", "request cancelled"},
			func(text string) bool { return strings.Contains(err.Error(), text) })
}

func (l *lab) context(limit time.Duration) (context.Context, context.CancelFunc) {
	ctx := context.Background()
	if l.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, l.token)
	}
	return context.WithTimeout(ctx, limit)
}

// logIn tries to get a new token of root.
func (l *lab) logIn(h *host, limit time.Duration) {
	if h.learner {
		h = l.runningVoters()[0]
	}
	l.token = ""
	ctx, cancel := l.context(limit)
	defer cancel()
	response, _ := h.auth().Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: l.users["root"].password})
	l.token = response.GetToken()
}

// rpc is a method of a gRPC client.
type rpc[Q, R any] = func(context.Context, Q, ...grpc.CallOption) (R, error)

// try repeats a request until the member gives a final response. An earlier attempt may have taken
// effect. etcd never responds to a proposal that was lost in an election, so the first attempts are short.
func try[Q, R any](l *lab, h *host, method rpc[Q, R], request Q) (response R, err error) {
	limit := 2 * electionTimeout
	l.await(fmt.Sprintf("the response of %v to a %T", h, request), func() error {
		ctx, cancel := l.context(limit)
		defer cancel()
		response, err = method(ctx, request)
		if ctx.Err() != nil {
			limit += limit / 2
		}
		if l.needsLogin(err) {
			l.logIn(h, limit)
		} else if !isTransient(err) {
			return nil
		}
		return err
	})
	return response, err
}

// call is try for a request that must succeed. `repeated` has the errors of a request that has
// already taken effect.
func call[Q, R any](l *lab, h *host, method rpc[Q, R], request Q, repeated ...error) R {
	response, err := try(l, h, method, request)
	if err != nil && !isOneOf(err, repeated...) {
		fail("%v refuses a %T: %v", h, request, err)
	}
	return response
}

// refused is try for a request that must fail with one of the errors.
func refused[Q, R any](l *lab, h *host, method rpc[Q, R], request Q, want ...error) {
	if _, err := try(l, h, method, request); !isOneOf(err, want...) {
		fail("%v responds to a %T with %v, want %v", h, request, err, want[0])
	}
}

func (p port) getJSON(url string, into any) error {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: p.config}}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(into)
}

func (l *lab) status(h *host) *pb.StatusResponse {
	return call(l, h, h.maintenance().Status, &pb.StatusRequest{})
}

// awaitServing waits until a member has a leader. Meanwhile, it appends an entry every second: after
// a snapshot that skips 5,000 entries, etcd cannot finish its startup until it has applied one more.
func (l *lab) awaitServing(h *host) {
	appended := time.Now()
	l.await(fmt.Sprint("a leader of ", h), func() error {
		if others := without(l.runningVoters(), h); len(others) > 0 && time.Since(appended) > time.Second {
			ctx, cancel := l.context(electionTimeout)
			defer cancel()
			_, _ = others[0].kv().DeleteRange(ctx, noChange)
			appended = time.Now()
		}
		ctx, cancel := l.context(5 * electionTimeout)
		defer cancel()
		response, err := h.maintenance().Status(ctx, &pb.StatusRequest{})
		if l.needsLogin(err) {
			l.logIn(h, 5*electionTimeout)
		}
		if err == nil && response.Leader == 0 {
			return errors.New("it has none")
		}
		return err
	})
}

// awaitVersion waits until every running member reports the cluster version 3.minor.
func (l *lab) awaitVersion(minor int) {
	for _, h := range l.running() {
		l.await(fmt.Sprintf("cluster version 3.%d on %v", minor, h), func() error {
			var version struct{ Etcdcluster string }
			err := l.clientPort.getJSON(h.ClientURL+"/version", &version)
			if err == nil && version.Etcdcluster != fmt.Sprintf("3.%d.0", minor) {
				return fmt.Errorf("it reports %s", version.Etcdcluster)
			}
			return err
		})
	}
}

// lead makes a voter the leader. An election can end that at any time.
func (l *lab) lead(h *host) {
	l.await(fmt.Sprint("the leadership of ", h), func() error {
		leader := l.status(h).Leader
		if leader == h.id {
			return nil
		}
		for _, from := range l.runningVoters() {
			if from.id == leader {
				_, err := try(l, from, from.maintenance().MoveLeader, &pb.MoveLeaderRequest{TargetID: h.id})
				return fmt.Errorf("MoveLeader on %v: %v", from, err)
			}
		}
		return fmt.Errorf("its leader is %x", leader)
	})
}
