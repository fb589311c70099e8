package migration

// A member that may run etcd 3.4 blocks only what etcd 3.4 cannot do.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"chorad.tests/api/harness"
)

func etcd34Options() harness.Options { return oldOptions("--bcrypt-cost=4", "--pre-vote") }

func ctl(t *testing.T, s *harness.Server, command string) string {
	t.Helper()
	return s.Etcdctl(strings.Fields(command)...).Expect(t, 0, "")
}

func changePassword(t *testing.T, s *harness.Server, request *pb.AuthUserChangePasswordRequest) error {
	t.Helper()
	_, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.AuthUserChangePasswordResponse, error) {
		return pb.NewAuthClient(conn).UserChangePassword(ctx, request)
	})
	return err
}

func logIn(t *testing.T, s *harness.Server, user, password string) error {
	t.Helper()
	_, err := call(t, s, func(ctx context.Context, conn *grpc.ClientConn) (*pb.AuthenticateResponse, error) {
		return pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	})
	return err
}

func walHas(t *testing.T, s *harness.Server, text string) bool {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(s.DataDir, "member/wal/*.wal"))
	for _, file := range files {
		data, err := os.ReadFile(file)
		harness.Must(t, err)
		if strings.Contains(string(data), text) {
			return true
		}
	}
	return false
}

func TestDeadEtcd34MemberGetsThePasswordsLater(t *testing.T) {
	t.Parallel()
	etcd := harness.OldTool(t, "etcd-3.4")
	cluster := harness.StartCluster(t, etcd34Options(), etcd, etcd, etcd)
	s, dead := cluster.Members[0], cluster.Members[2]
	s.AwaitVersion(t)
	dead.Kill()
	for _, member := range cluster.Members[:2] {
		member.Shutdown(t)
		member.SetBinary(harness.Chorad(t))
		harness.Must(t, member.Launch())
	}
	harness.Must(t, s.WaitReady())

	for _, command := range []string{"user add root:first", "user add added:secret", "user add bare --no-password", "auth status"} {
		ctl(t, s, command)
	}
	harness.Must(t, changePassword(t, s, &pb.AuthUserChangePasswordRequest{Name: "root", Password: "second"}))
	ctl(t, s, "auth enable")
	s.Etcdctl("--user=root:second", "auth", "status").Expect(t, 0, "Authentication Status: true")

	if exists(filepath.Join(s.DataDir, "member/snap/db.stale")) {
		t.Error("etcd's database is named db.stale, although etcd 3.4 can apply these entries")
	}

	dead.Restart(t)
	ctl(t, dead, "--user=root:second get any")
	for _, member := range []*harness.Server{s, dead} {
		harness.Must(t, logIn(t, member, "added", "secret"))
		for _, wrong := range [][2]string{{"root", "first"}, {"root", ""}, {"added", ""}, {"bare", ""}} {
			if logIn(t, member, wrong[0], wrong[1]) == nil {
				t.Errorf("%s accepts the login %q", member.Binary, wrong)
			}
		}
	}
}

func TestUnstartedMemberOfEtcd34Cluster(t *testing.T) {
	t.Parallel()
	s := harness.StartCluster(t, etcd34Options(), harness.OldTool(t, "etcd-3.4")).Members[0]
	s.AwaitVersion(t)
	id, err := addLearner(t, s, "http://127.0.0.1:1")
	harness.Must(t, err)
	switchTo(t, s, harness.Chorad(t))

	ctl(t, s, "user add bob:while-it-is-listed")
	s.AwaitLog(t, fmt.Sprintf(`in plaintext, as etcd 3.4 does, because a member may run that version","user-name":"bob","member-id":"%x"`, id))
	for _, command := range []string{"list", "revoke bob"} {
		arguments := append([]string{"app", "--endpoints", s.ClientURL}, strings.Fields(command)...)
		if result := harness.Run(t, harness.Chorad(t), arguments...); result.Code != 0 && result.Code != 3 {
			t.Errorf("app %s: %+v", command, result)
		}
	}

	// etcd 3.4 would take a request with only a hash for an empty password.
	hashed := &pb.AuthUserChangePasswordRequest{Name: "bob", HashedPassword: "JDJhJDA0JA=="}
	remedy := fmt.Sprintf("etcdserver: not capable: member %x may run etcd 3.4, .*etcdctl member remove %x", id, id)
	err = changePassword(t, s, hashed)
	if status.Code(err) != codes.FailedPrecondition || !regexp.MustCompile(remedy).MatchString(err.Error()) {
		t.Errorf("a password that the client has hashed: %v", err)
	}
	s.Etcdctl("downgrade", "enable", "3.3").Expect(t, 1, remedy)

	member(s, "remove", id).Expect(t, 0, "")
	harness.Must(t, changePassword(t, s, hashed))
	ctl(t, s, "user add carol:after-its-removal")
	if !walHas(t, s, "while-it-is-listed") || walHas(t, s, "after-its-removal") {
		t.Error("the WAL must have a password in plaintext exactly while a member may run etcd 3.4")
	}
}

// The cluster's version stays 3.0 until all its founders have run.
func TestDeadEtcd34MemberOfClusterWithoutVersion(t *testing.T) {
	t.Parallel()
	etcd := harness.OldTool(t, "etcd-3.4")
	cluster := harness.NewCluster(t, etcd34Options(), etcd, etcd, etcd, etcd, etcd)
	dead, s, others := cluster.Members[0], cluster.Members[1], cluster.Members[2:4]
	for _, member := range append([]*harness.Server{dead}, others...) {
		harness.Must(t, member.Launch())
	}
	s.Restart(t)
	s.AwaitLog(t, "set the initial cluster version")
	ctl(t, s, "user add root:first")
	for _, member := range cluster.Members[:4] {
		ctl(t, member, "put key value")
	}
	for _, member := range cluster.Members[:4] {
		member.Shutdown(t)
	}

	// The dead member is never in contact with these processes.
	for _, member := range others {
		member.SetBinary(harness.Chorad(t))
		harness.Must(t, member.Launch())
	}
	switchTo(t, s, harness.Chorad(t))
	harness.Must(t, changePassword(t, s, &pb.AuthUserChangePasswordRequest{Name: "root", Password: "second"}))
	ctl(t, s, "auth enable")
	dead.Restart(t)
	ctl(t, dead, "--user=root:second get any")
}

// A client with several endpoints uses one token at all of them.
func TestTokensAreValidAtEtcd34AndChorad(t *testing.T) {
	t.Parallel()
	c := startMixed(t, "etcd-3.4")
	c.enableAuth()
	c.root[0], c.root[1] = c.root[1], c.root[0]
	c.compare(nil)
}
