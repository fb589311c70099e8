package logins

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// post returns the status and the body of the response.
func post(t *testing.T, url, header, value string, body []byte) (int, []byte) {
	t.Helper()
	request, err := http.NewRequest(http.MethodPost, url, bytes.NewReader(body))
	harness.Must(t, err)
	request.Header.Set(header, value)
	response, err := http.DefaultClient.Do(request)
	harness.Must(t, err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	harness.Must(t, err)
	return response.StatusCode, data
}

func TestTokensSurviveAFailover(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			c := start(t, 3, shortTTLFlag)
			m1 := c.Members[0]
			conn := c.dial(m1)
			tokens := map[string]string{}
			for _, use := range []string{"reads", "gateway", "renewals", "watch"} {
				tokens[use] = c.login("root")
			}
			idle := c.login("root")
			renewals, err := pb.NewLeaseClient(conn).LeaseKeepAlive(c.context(tokens["renewals"]))
			harness.Must(t, err)
			watch, err := pb.NewWatchClient(conn).Watch(c.context(tokens["watch"]))
			harness.Must(t, err)
			harness.Must(t, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: key}}}))

			repeat(harness.Size(beyondTTL, 3*shortTTL), func() {
				c.wantValid("reads", tokens["reads"], m1)
				post(t, m1.ClientURL+"/v3/kv/range", "Authorization", tokens["gateway"], []byte(`{"key":"aw=="}`))
				harness.Must(t, renewals.Send(&pb.LeaseKeepAliveRequest{ID: 1}))
			})
			harness.Must(t, m1.Signal(signal))
			// The requests run side by side, because each waits for the election.
			var requests sync.WaitGroup
			for use, token := range tokens {
				requests.Go(func() { c.wantValid(use, token, c.Others(m1)...) })
			}
			requests.Wait()
			c.wantInvalid("an idle token", idle, c.Others(m1)...)
		})
	}
}

// The member's own copy of the token expires while it is frozen.
func TestResumedMemberAsksBeforeItRefuses(t *testing.T) {
	t.Parallel()
	c := start(t, 3, shortTTLFlag)
	m1, m3 := c.Members[0], c.Members[2]
	token := c.login("root")
	conn := c.dial(m3)
	read := func() error {
		_, err := pb.NewKVClient(conn).Range(c.context(token), &pb.RangeRequest{Key: key, Serializable: true})
		return err
	}
	harness.Must(t, read())
	harness.Must(t, m3.Signal(syscall.SIGSTOP))
	// A serializable read does not wait if the frozen member was the leader.
	repeat(beyondTTL, func() {
		_, err := pb.NewKVClient(c.dial(m1)).Range(c.context(token), &pb.RangeRequest{Key: key, Serializable: true})
		harness.Must(t, err)
	})
	harness.Must(t, m3.Signal(syscall.SIGCONT))
	harness.Must(t, read())
}

func TestTokensSurviveRestarts(t *testing.T) {
	t.Parallel()
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			t.Parallel()
			c := start(t, members)
			token := c.login("root")
			for i, s := range c.Members {
				c.flush(s, token)
				c.crash(s)
				c.wantValid("after a crash", token, s)

				// The saved tokens must follow the auth revision, whether it is flushed or not.
				c.addUser(token, fmt.Sprint("flushed", i))
				c.flush(s, token)
				c.addUser(token, fmt.Sprint("unflushed", i))
				c.crash(s)
				c.wantValid("after new users and a crash", token, s)

				s.Shutdown(t)
				harness.Must(t, s.Launch())
				c.wantValid("after a restart", token, s)
			}
			c.Kill()
			harness.Must(t, c.Run())
			c.wantValid("after a crash of all members", token, c.Members...)
			c.wantInvalid("a token that was never issued", "x"+token, c.Members...)
		})
	}
}

// The only member has no peer that could tell it of a token's last use.
func TestOnlyMemberKeepsTheLastUse(t *testing.T) {
	t.Parallel()
	c := start(t, 1, shortTTLFlag)
	s := c.Members[0]
	used, idle := c.login("root"), c.login("root")
	for range 2 {
		repeat(beyondTTL/2, func() { c.wantValid("a token in use", used, s) })
		c.crash(s)
	}
	c.wantValid("a token in use", used, s)
	c.wantInvalid("an idle token", idle, s)
}

func TestIdleTokenEndsDespiteRestarts(t *testing.T) {
	t.Parallel()
	c := start(t, 3, shortTTLFlag)
	m2, m3 := c.Members[1], c.Members[2]
	m3.Shutdown(t)
	idle := c.login("root")
	for range 2 {
		time.Sleep(beyondTTL / 2)
		m2.Shutdown(t)
		m2.Restart(t)
	}
	// This member applies the login only now.
	m3.Restart(t)
	c.wantInvalid("an idle token", idle, m3, m2, c.Members[0])
}

func TestRevokedTokenDoesNotComeBack(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	m3 := c.Members[2]
	c.addUser(c.login("root"), "app")
	revocations := map[string]func(root string){
		"a new password": func(root string) {
			c.manage(root, func(ctx context.Context, auth pb.AuthClient) (any, error) {
				return auth.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: "app", Password: password})
			})
		},
		"a new user of the same name": func(root string) {
			c.manage(root, func(ctx context.Context, auth pb.AuthClient) (any, error) {
				return auth.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: "app"})
			})
			c.addUser(root, "app")
		},
		"auth disable": func(root string) {
			c.manage(root, func(ctx context.Context, auth pb.AuthClient) (any, error) {
				return auth.AuthDisable(ctx, &pb.AuthDisableRequest{})
			})
			c.enable()
		},
	}
	for what, revoke := range revocations {
		token := c.login("app")
		c.flush(m3, token)
		m3.Shutdown(t)
		revoke(c.login("root"))
		harness.Must(t, m3.Launch())
		c.wantInvalid("after "+what, token, m3, c.Members[0], c.Members[1])
	}
}

func TestTokensReachAMemberThatGetsASnapshot(t *testing.T) {
	t.Parallel()
	c := start(t, 3, "--snapshot-count=10", "--snapshot-catchup-entries=1", "--strict-reconfig-check=false")
	m1, m3 := c.Members[0], c.Members[2]
	c.addUser(c.login("root"), "app")
	revoked := c.login("app")
	c.flush(m3, revoked)
	m3.Shutdown(t)
	tokens := make([]string, harness.Size(1500, 100_000))
	auth, ctx := pb.NewAuthClient(c.dial(m1)), t.Context()
	var logins sync.WaitGroup
	for first := range 16 {
		logins.Go(func() {
			for i := first; i < len(tokens) && ctx.Err() == nil; {
				if response, err := auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: password}); err == nil {
					tokens[i] = response.Token
					i += 16
				}
			}
		})
	}
	logins.Wait()
	last := tokens[len(tokens)-1]
	c.manage(last, func(ctx context.Context, auth pb.AuthClient) (any, error) {
		return auth.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: "app", Password: "new"})
	})
	c.flush(m1, last)
	c.flush(c.Members[1], last)

	harness.Must(t, m3.Launch())
	c.wantValid("the last of many tokens", tokens[len(tokens)-2], m3)
	m3.AwaitLog(t, "applied snapshot")
	c.wantInvalid("a revoked token", revoked, c.Members...)

	m4 := c.Join("")
	harness.Must(t, c.call(m1, last, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewClusterClient(conn).MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{m4.PeerURL}})
		return err
	}))
	harness.Must(t, m4.Launch())
	c.wantValid("at a new member", tokens[len(tokens)-3], m4)
}

// A restore may bring back an older password, so it ends all logins.
func TestRestoreEndsLogins(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	s := c.Members[0]
	token := c.login("root")
	c.flush(s, token)
	snapshot := filepath.Join(harness.TempDir(t), "snapshot")
	s.Etcdctl("--user=root:"+password, "snapshot", "save", snapshot).Expect(t, 0, "")
	s.Shutdown(t)
	harness.Must(t, os.RemoveAll(s.DataDir))
	harness.Run(t, s.Binary, "snapshot", "restore", snapshot, "--data-dir", s.DataDir, "--name", s.Name,
		"--initial-cluster", c.Initial(), "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
	s.Restart(t)
	c.wantInvalid("after a restore", token, s)
	c.wantValid("a new login", c.login("root"), s)
}

func TestPeerPortAndFileHaveOnlyDigests(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	s := c.Members[0]
	token := c.login("root")
	c.flush(s, token)
	response, err := pb.NewKVClient(c.dial(s)).Range(c.context(token), &pb.RangeRequest{Key: key})
	harness.Must(t, err)
	url, cursor := s.PeerURL+"/chorad/tokens", make([]byte, 16)
	clusterID := fmt.Sprintf("%x", response.Header.ClusterId)
	_, list := post(t, url, "X-Etcd-Cluster-ID", clusterID, cursor)
	file, err := os.ReadFile(filepath.Join(s.DataDir, "member/kv/tokens"))
	harness.Must(t, err)

	prefix, index, _ := strings.Cut(token, ".")
	prefixDigest := sha256.Sum256([]byte(prefix))
	digest := sha256.Sum256(fmt.Appendf(prefixDigest[:], ".%s", index))
	for what, data := range map[string][]byte{"the list": list, "the file": file} {
		if !bytes.Contains(data, digest[:]) || bytes.Contains(data, []byte(prefix)) {
			t.Errorf("%s of the token %s is %q", what, token, data)
		}
	}
	c.wantInvalid("a digest", fmt.Sprintf("%x.%s", digest, index), s)
	if code, _ := post(t, url, "X-Etcd-Cluster-ID", "1", cursor); code != http.StatusPreconditionFailed {
		t.Errorf("another cluster's request got status %d", code)
	}
	if code, _ := post(t, url, "X-Etcd-Cluster-ID", clusterID, cursor[1:]); code != http.StatusBadRequest {
		t.Errorf("a short cursor got status %d", code)
	}
}
