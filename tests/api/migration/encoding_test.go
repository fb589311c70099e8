package migration

// A Raft entry that chorad proposes must mean the same to every member.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"chorad.tests/api/harness"
)

// mixedCluster is chorad, which is the first member, and etcd members.
type mixedCluster struct {
	*harness.Cluster
	t     *testing.T
	conns []*grpc.ClientConn
	root  []context.Context // for each member; has root's token once authentication is enabled
}

func startMixed(t *testing.T, etcds ...string) *mixedCluster {
	binaries := []string{""}
	for _, name := range etcds {
		binaries = append(binaries, harness.OldTool(t, name))
	}
	options := harness.Options{Args: []string{"--bcrypt-cost=4", "--auth-token-ttl=3600", "--pre-vote"}}
	c := &mixedCluster{Cluster: harness.StartCluster(t, options, binaries...), t: t}
	for _, s := range c.Members {
		conn, err := grpc.NewClient(s.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
		harness.Must(t, err)
		t.Cleanup(func() { conn.Close() })
		c.conns, c.root = append(c.conns, conn), append(c.root, t.Context())
	}
	c.Members[0].AwaitVersion(t)
	return c
}

// send sends the bytes to chorad as they are.
func (c *mixedCluster) send(ctx context.Context, method string, request []byte) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Patience())
	defer cancel()
	raw := &emptypb.Empty{}
	raw.ProtoReflect().SetUnknown(request)
	return c.conns[0].Invoke(ctx, "/etcdserverpb."+method, raw, &emptypb.Empty{})
}

// ask repeats a read of one member during an election.
func ask[R proto.Message](c *mixedCluster, member int, method string, request proto.Message, response R) R {
	c.t.Helper()
	var err error
	s := c.Members[member]
	if !harness.Eventually(harness.Patience(), func() bool {
		err = c.conns[member].Invoke(c.root[member], "/etcdserverpb."+method, request, response)
		return err == nil || !s.Alive()
	}) || err != nil {
		c.t.Fatalf("%s at %s: %v\n%s", method, s.Binary, err, s.LogTail(30))
	}
	return response
}

// state describes everything that a member has applied, and returns its revision.
func (c *mixedCluster) state(member int) (string, int64) {
	c.t.Helper()
	keys := ask(c, member, "KV/Range", &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, &pb.RangeResponse{})
	lines := []string{fmt.Sprint("revision ", keys.Header.Revision)}
	for _, kv := range keys.Kvs {
		lines = append(lines, fmt.Sprint("key ", kv))
	}
	for _, lease := range ask(c, member, "Lease/LeaseLeases", &pb.LeaseLeasesRequest{}, &pb.LeaseLeasesResponse{}).Leases {
		lines = append(lines, fmt.Sprint("lease ", lease))
	}
	for _, alarm := range ask(c, member, "Maintenance/Alarm", &pb.AlarmRequest{}, &pb.AlarmResponse{}).Alarms {
		lines = append(lines, fmt.Sprint("alarm ", alarm))
	}
	for _, user := range ask(c, member, "Auth/UserList", &pb.AuthUserListRequest{}, &pb.AuthUserListResponse{}).Users {
		got := ask(c, member, "Auth/UserGet", &pb.AuthUserGetRequest{Name: user}, &pb.AuthUserGetResponse{})
		lines = append(lines, fmt.Sprint("user ", user, got.Roles))
	}
	for _, role := range ask(c, member, "Auth/RoleList", &pb.AuthRoleListRequest{}, &pb.AuthRoleListResponse{}).Roles {
		if role == "root" { // etcd 3.6 and later show a permission that is not stored
			continue
		}
		got := ask(c, member, "Auth/RoleGet", &pb.AuthRoleGetRequest{Role: role}, &pb.AuthRoleGetResponse{})
		lines = append(lines, fmt.Sprint("role ", role, got.Perm))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), keys.Header.Revision
}

// compare requires the same state on all members, and returns their revision.
func (c *mixedCluster) compare(recent []string) int64 {
	c.t.Helper()
	want, revision := c.state(0)
	for i := 1; i < len(c.Members); i++ {
		if got, _ := c.state(i); got != want {
			c.t.Fatalf("after\n%s\nchorad has\n%s\n%s has\n%s", strings.Join(recent, "\n"), want, c.Members[i].Binary, got)
		}
	}
	return revision
}

func (c *mixedCluster) login(member int, user, password string) context.Context {
	token := ask(c, member, "Auth/Authenticate", &pb.AuthenticateRequest{Name: user, Password: password}, &pb.AuthenticateResponse{}).Token
	return metadata.AppendToOutgoingContext(c.t.Context(), "token", token)
}

// enableAuth returns the context of a user that may write two thirds of the keys, and read half of those.
func (c *mixedCluster) enableAuth() context.Context {
	for _, command := range []string{"user add root:secret", "role add root", "user grant-role root root",
		"user add narrow:secret", "role add narrow", "user grant-role narrow narrow",
		"role grant-permission narrow readwrite a e", "role grant-permission narrow write e i", "auth enable"} {
		c.Members[0].Etcdctl(strings.Fields(command)...).Expect(c.t, 0, "")
	}
	// The tokens of etcd 3.4 and 3.5 differ.
	for i := range c.root {
		c.root[i] = c.login(i, "root", "secret")
	}
	return c.login(0, "narrow", "secret")
}

// sendWrites sends `count` writes from callers that it draws, and notes the methods that succeed.
func (c *mixedCluster) sendWrites(w *randomWrites, count int, succeeded map[string]int, callers ...context.Context) {
	var recent []string
	for i := 1; i <= count; i++ {
		method, request := w.next()
		encoded, caller := w.encode(request), w.IntN(len(callers))
		err := c.send(callers[caller], method, encoded)
		recent = append(recent, fmt.Sprintf("caller %d: %s {%v} as %x: %v", caller, method, request, encoded, err))
		if err == nil {
			succeeded[method]++
		}
		// After a timeout, the entry can still be applied while the members are being compared.
		if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded {
			c.state(0)
		}
		if i%20 == 0 {
			w.revision, recent = c.compare(recent), nil
		}
	}
}

// etcd 3.4 crashes on the entry with which etcd 3.6 starts, so those two need separate clusters.
func TestUnusualEncodingsMeanTheSameToAllMembers(t *testing.T) {
	t.Parallel()
	for i, etcds := range [][]string{{"etcd-3.4", "etcd-3.5.16"}, {"etcd-3.5", "etcd-3.6"}, {"etcd-3.6", "etcd"}} {
		t.Run(strings.Join(etcds, "+"), func(t *testing.T) {
			t.Parallel()
			c := startMixed(t, etcds...)
			w := &randomWrites{oddEncoder: oddEncoder{rand.New(rand.NewPCG(harness.Seed(t), uint64(i)))}, revision: 1}
			count, succeeded := harness.Size(400, 4000), map[string]int{}
			c.sendWrites(w, count, succeeded, c.root[0])
			narrow := c.enableAuth()
			c.sendWrites(w, count, succeeded, c.root[0], narrow, narrow)
			t.Log(succeeded)
			for _, method := range []string{"KV/Put", "KV/DeleteRange", "KV/Txn", "Lease/LeaseGrant", "Maintenance/Alarm", "Auth/RoleAdd"} {
				if succeeded[method] == 0 {
					t.Errorf("no call of %s has succeeded", method)
				}
			}
		})
	}
}

// Each of these requests fails on chorad, and etcd 3.4 would carry it out or crash.
func TestRequestsThatOlderEtcdWouldNotRefuse(t *testing.T) {
	t.Parallel()
	c := startMixed(t, "etcd-3.4")
	narrow := c.enableAuth()
	ask(c, 0, "Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: 1, TTL: 3600}, &pb.LeaseGrantResponse{})
	ask(c, 0, "KV/Put", &pb.PutRequest{Key: []byte("z"), Lease: 1}, &pb.PutResponse{})
	refused := func(ctx context.Context, method string, request proto.Message, want string) {
		t.Helper()
		encoded, _ := proto.Marshal(request)
		if err := c.send(ctx, method, encoded); !strings.HasSuffix(status.Convert(err).Message(), want) {
			t.Errorf("%s {%v}: %v, want %s", method, request, err, want)
		}
		c.compare([]string{fmt.Sprint(request)})
	}
	txnOf := func(put *pb.PutRequest) *pb.TxnRequest {
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}}
	}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txnOf(&pb.PutRequest{Key: []byte("z")})}}
	refused(narrow, "KV/Txn", &pb.TxnRequest{Success: []*pb.RequestOp{nested}}, "permission denied")
	refused(narrow, "KV/Txn", txnOf(&pb.PutRequest{Key: []byte("f"), PrevKv: true}), "permission denied")
	refused(narrow, "KV/Txn", txnOf(&pb.PutRequest{Key: []byte("a"), Lease: 1}), "permission denied")
	withRange := txnOf(&pb.PutRequest{Key: []byte("a")})
	read := &pb.RangeRequest{Key: []byte("z")}
	withRange.Success = append(withRange.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: read}})
	refused(narrow, "KV/Txn", withRange, "permission denied")
	read.Revision = 1000
	refused(c.root[0], "KV/Txn", withRange, "required revision is a future revision")
	refused(c.root[0], "Maintenance/Alarm", &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE}, "invalid argument")

	grant := &pb.AuthRoleGrantPermissionRequest{Name: "narrow"}
	refused(narrow, "Auth/RoleGrantPermission", grant, "permission denied")
	refused(c.root[0], "Auth/RoleGrantPermission", grant, "permission not given")
	grant.Perm = &authpb.Permission{Key: []byte("b"), RangeEnd: []byte("a")}
	refused(c.root[0], "Auth/RoleGrantPermission", grant, "invalid auth management")

	alarm := func(action pb.AlarmRequest_AlarmAction, kind pb.AlarmType) {
		ask(c, 0, "Maintenance/Alarm", &pb.AlarmRequest{Action: action, MemberID: 7, Alarm: kind}, &pb.AlarmResponse{})
	}
	alarm(pb.AlarmRequest_ACTIVATE, pb.AlarmType_NOSPACE)
	refused(c.root[0], "KV/Txn", &pb.TxnRequest{Success: []*pb.RequestOp{nested}}, "database space exceeded")
	refused(narrow, "KV/DeleteRange", &pb.DeleteRangeRequest{Key: []byte("z")}, "permission denied")
	refused(narrow, "Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: 1}, "permission denied")
	refused(narrow, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: "narrow", Role: "root"}, "permission denied")

	// etcd 3.4 forgets NOSPACE when another alarm ends.
	alarm(pb.AlarmRequest_ACTIVATE, pb.AlarmType_CORRUPT)
	alarm(pb.AlarmRequest_DEACTIVATE, pb.AlarmType_CORRUPT)
	refused(c.root[0], "KV/Put", &pb.PutRequest{Key: []byte("a")}, "database space exceeded")
}

// chorad gets the entries late, so it has not applied the revision that the client names.
func TestLaggingMemberRefusesNoValidTransaction(t *testing.T) {
	t.Parallel()
	c := startMixed(t, "etcd-3.6", "etcd-3.6")
	s := c.Members[0]
	for range 20 {
		harness.Must(t, s.Signal(syscall.SIGSTOP))
		revision := ask(c, 1, "KV/Put", &pb.PutRequest{Key: []byte("a")}, &pb.PutResponse{}).Header.Revision
		encoded, _ := proto.Marshal(&pb.TxnRequest{Success: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("b")}}},
			{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("a"), Revision: revision}}}}})
		result := make(chan error, 1)
		go func() { result <- c.send(t.Context(), "KV/Txn", encoded) }()
		harness.Must(t, s.Signal(syscall.SIGCONT))
		if err := <-result; err != nil && status.Code(err) != codes.Unavailable {
			t.Fatal(err)
		}
	}
}
