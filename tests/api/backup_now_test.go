package api

// Tests `chorad backup now` and the service behind it.

import (
	"fmt"
	"io"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"chorad.tests/api/harness"
)

type backupNowReport struct {
	History, URL    string
	Revision, Index int64
}

func backupNow(t *testing.T, endpoint string, code int, want string, args ...string) harness.Result {
	t.Helper()
	got := tool(t, append([]string{"backup", "now", "--endpoints", endpoint,
		"--command-timeout", "60s", "--timeout", "60s"}, args...)...)
	if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, want) || (code != 0 && got.Stdout != "") {
		t.Fatalf("backup now %v: want status %d and %q, got %+v", args, code, want, got)
	}
	return got
}

func TestBackupNow(t *testing.T) {
	t.Parallel()
	a, plug := unpluggableArchive(t)
	cluster := harness.StartCluster(t, a.options("--bcrypt-cost", "4"), three...)
	first := leader(t, cluster)
	others := cluster.Others(first)
	client := httpClient(t, first)
	for _, s := range []*harness.Server{first, others[0]} {
		revision := succeeds(client.Put(timeout(t), "key", s.Name)).Header.Revision
		got := decodeOutput[backupNowReport](t, backupNow(t, s.ClientURL, 0, "", "-w", "json").Stdout)
		h := a.newest(t)
		if base := h.Bases[len(h.Bases)-1]; got.Revision != revision || got.History != h.History ||
			base.Revision != revision || base.Index < got.Index {
			t.Fatalf("revision %d: %+v, but the location has %+v", revision, got, h)
		}
	}

	// The command outlasts a failing location and a change of the leader.
	plug(false)
	revision := succeeds(client.Put(timeout(t), "key", "later")).Header.Revision
	waiting := harness.RunInBackground(t, harness.Chorad(t), "backup", "now", "--endpoints", others[0].ClientURL)
	if !waiting.WaitOutput("Waiting: the leader reports: ", harness.Patience()) {
		t.Fatal(waiting.Output())
	}
	backupNow(t, others[1].ClientURL, 1, "keeps trying: the leader reports: ", "--timeout", "100ms")
	uploadMoveLeader(t, cluster, others[1])
	plug(true)
	if !waiting.WaitOutput(fmt.Sprintf("revision %d is stored in history", revision), harness.Patience()) {
		t.Fatal(waiting.Output())
	}

	for _, user := range []string{"root", "alice"} {
		succeeds(client.UserAdd(timeout(t), user, "x"))
		succeeds(client.RoleAdd(timeout(t), user))
		succeeds(client.UserGrantRole(timeout(t), user, user))
	}
	succeeds(client.RoleGrantPermission(timeout(t), "alice", "/app/", "/app0",
		clientv3.PermissionType(clientv3.PermReadWrite)))
	leaderID := memberID(t, others[1])
	succeeds(client.AuthEnable(timeout(t)))
	backupNow(t, first.ClientURL, 1, "root role: etcdserver: permission denied", "--user", "alice:x")
	backupNow(t, first.ClientURL, 0, "is stored", "--user", "root:x")
	undoLab{t, nil, first.ClientURL, "/app/"}.run(0, "--user", "alice:x",
		"--backup-url", "file://"+string(a), "--to-time", "0s")
	err := client.ActiveConnection().Invoke(timeout(t), "/chorad.Backup/History", &emptypb.Empty{}, &emptypb.Empty{})
	if err == nil || !strings.Contains(err.Error(), "user name is empty") {
		t.Errorf("History without a user: %v", err)
	}
	wanted := strings.Repeat("\x00\x00\x00\x00\x00\x00\x00\x01", 2)
	for _, body := range []string{"", wanted + "origin=1", fmt.Sprintf("%sorigin=1 %x=1", wanted, leaderID)} {
		response := succeeds(first.HTTP(time.Minute).Post(others[1].PeerURL+"/chorad/backup", "", strings.NewReader(body)))
		response.Body.Close()
		if response.StatusCode != 403 {
			t.Errorf("the peer port responds to %q with %s", body, response.Status)
		}
	}
}

func TestBackupNowWithoutAnUploader(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--metrics", "extensive"}},
		harness.Chorad(t), harness.Chorad(t), harness.Tool(t, "etcd"))
	s, etcd := cluster.Members[0], cluster.Members[2]
	response := succeeds(s.HTTP(time.Minute).Get(s.ClientURL + "/metrics"))
	defer response.Body.Close()
	if strings.Contains(string(succeeds(io.ReadAll(response.Body))), "chorad.Backup") {
		t.Error("the metrics page lists the service before its first call")
	}
	backupNow(t, etcd.ClientURL, 1, "runs etcd or an older chorad")
	uploadMoveLeader(t, cluster, etcd)
	backupNow(t, s.ClientURL, 1, "runs etcd or an older chorad")
	uploadMoveLeader(t, cluster, cluster.Members[1])
	backupNow(t, s.ClientURL, 1, "the leader has no --backup-url")
	backupNow(t, s.ClientURL, 128, "--timeout", "--timeout", "0")
}

func TestBackupNowIgnoresAFutureIndex(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := harness.Start(t, a.options())
	client := httpClient(t, s)
	a.put(t, client, "key", "first")
	bases := len(a.newest(t).Bases)
	harness.Must(t, client.ActiveConnection().Invoke(timeout(t), "/chorad.Backup/Now",
		wrapperspb.UInt64(math.MaxInt64), &emptypb.Empty{}))
	for i := range 5 {
		a.put(t, client, "key", fmt.Sprint(i))
	}
	if got := len(a.newest(t).Bases); got != bases {
		t.Fatalf("%d bases, want %d", got, bases)
	}
}

// A mock leader fails each condition for success in turn.
func TestBackupNowChecksTheStatus(t *testing.T) {
	t.Parallel()
	type status struct {
		history, baseIndex, baseTime, restorable, auditAgeMs uint64
	}
	var current atomic.Pointer[status]
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		s := *current.Load()
		if method, _ := grpc.Method(stream.Context()); strings.HasSuffix(method, "History") {
			s = status{history: 1, baseTime: 1}
		}
		wire := protowire.AppendString(protowire.AppendTag(nil, 4, protowire.BytesType), "ok")
		for field, n := range map[protowire.Number]uint64{1: s.history, 2: 10, 3: 5, 7: s.baseIndex, 8: s.auditAgeMs,
			9: s.baseTime, 10: s.restorable} {
			wire = protowire.AppendVarint(protowire.AppendTag(wire, field, protowire.VarintType), n)
		}
		response := &emptypb.Empty{}
		response.ProtoReflect().SetUnknown(wire)
		return stream.SendMsg(response)
	}))
	listener := succeeds(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	defer server.Stop()
	for s, want := range map[status]string{
		{1, 9, 2, 1, 0}:        "the base is not stored",
		{1, 10, 1, 1, 0}:       "the base is not stored",
		{1, 10, 2, 0, 0}:       "the base is not stored",
		{1, 10, 2, 1, 3600000}: "has not checked the location",
		{2, 10, 2, 1, 0}:       "history changed from 00000000000",
	} {
		current.Store(&s)
		backupNow(t, listener.Addr().String(), 1, want, "--timeout", "1ms")
	}
	current.Store(&status{1, 10, 2, 1, 300})
	backupNow(t, listener.Addr().String(), 0, "revision 5 is stored in history 0000000000000001")
}

// An audit does not read the base, so the command must not rely on the one that exists.
func TestBackupNowReplacesBaseWhenIdle(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s := idleMember(t, a)
	mustTool(t, "backup", "now", "--endpoints", s.ClientURL)
	a.flip(a.fromEnd(".zst", 1))
	mustTool(t, "backup", "now", "--endpoints", s.ClientURL)
	requireLatestRestored(t, a, s)
}

func TestBackupNowSucceedsWithoutPruning(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	a.Inject(func(operation string) harness.S3Fault {
		if operation == "ListMultipartUploads" {
			return harness.S3ClockSkew
		}
		return harness.S3Healthy
	})
	s := harness.Start(t, harness.Options{Env: a.env, Args: []string{"--backup-segment-interval", "50ms"}})
	if got := tool(t, "backup", "now", "--endpoints", s.ClientURL, "--timeout=50s"); got.Code != 0 ||
		!strings.Contains(got.Stderr, "Warning: the leader reports: prune") {
		t.Errorf("%+v", got)
	}
}
