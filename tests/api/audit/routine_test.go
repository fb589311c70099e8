package audit

// Checks that heartbeats and locks do not push out the records of other changes.

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
)

// shortestLine is less than the length of any line that an agent causes.
const shortestLine = 170

// agent sends one kind of routine traffic on its own connection.
type agent struct {
	kv    pb.KVClient
	id    int
	lease int64
}

func newAgent(t *testing.T, conn *grpc.ClientConn, id int) agent {
	lease, err := pb.NewLeaseClient(conn).LeaseGrant(ctx(t), &pb.LeaseGrantRequest{TTL: 3600})
	harness.Must(t, err)
	return agent{pb.NewKVClient(conn), id, lease.ID}
}

func (a agent) txnIfVersion(c context.Context, key []byte, version int64, op *pb.RequestOp) error {
	_, err := a.kv.Txn(c, &pb.TxnRequest{Success: []*pb.RequestOp{op}, Compare: []*pb.Compare{
		{Key: key, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: version}}}})
	return err
}

// step returns the number of lines that it has caused.
func (a agent) step(c context.Context, round int) (int64, error) {
	put := &pb.PutRequest{Key: fmt.Appendf(nil, "/chora/capabilities/agent%d/health", a.id), Lease: a.lease}
	putOp := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
	switch a.id % 6 {
	case 0: // a heartbeat without a lease
		put.Lease = 0
		fallthrough
	case 1:
		_, err := a.kv.Put(c, put)
		return 1, err
	case 2: // a swap that changes nothing
		return 1, a.txnIfVersion(c, put.Key, 7, putOp)
	case 3: // the lock of etcd's Go client
		put.Key = fmt.Appendf(nil, "/chora/locks/job%d/%x", round, a.lease)
	default: // the lock of Python's etcd3, and one that a plain delete releases
		put.Key = fmt.Appendf(nil, "/chora/locks/job%d-%d", a.id, round)
	}
	if err := a.txnIfVersion(c, put.Key, 0, putOp); err != nil {
		return 0, err
	}
	release := &pb.DeleteRangeRequest{Key: put.Key}
	if a.id%24 == 5 || a.id%6 == 3 {
		_, err := a.kv.DeleteRange(c, release)
		return 2, err
	}
	return 2, a.txnIfVersion(c, put.Key, 1, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: release}})
}

func sendRoutine(t *testing.T, s *harness.Server, clients int, bytes int64) {
	var agents []agent
	for id := range clients {
		agents = append(agents, newAgent(t, harness.DialPlain(t, s), id))
	}
	var sent, failed atomic.Int64
	var group sync.WaitGroup
	for _, a := range agents {
		group.Go(func() {
			for round := 0; sent.Load() < bytes && failed.Load() < 10*int64(clients); round++ {
				if n, err := a.step(t.Context(), round); err != nil {
					failed.Add(1)
				} else {
					sent.Add(n * shortestLine)
				}
			}
		})
	}
	group.Wait()
	if sent.Load() < bytes {
		t.Fatalf("%d requests have failed", failed.Load())
	}
}

func logBytes(t *testing.T, s *harness.Server) (sum int64) {
	harness.Must(t, filepath.Walk(logDir(s), func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			sum += info.Size()
		}
		return err
	}))
	return sum
}

func TestRoutineLeavesRareChanges(t *testing.T) {
	t.Parallel()
	size := harness.Size[int64](2_000_000, 16_000_000)
	s := start(t, 1, fmt.Sprint("--audit-log-size=", size)).Members[0]
	enableAuth(t, s)
	app, root := connectAs(t, s, "app", "planted-secret"), connectAs(t, s, "root", "planted-secret")
	check := harness.MustCall(t)
	lease, err := root.Grant(ctx(t), 3600)
	harness.Must(t, err)
	check(root.Put(ctx(t), "/app/setting", "good"))
	check(root.Put(ctx(t), "/app/key", "good"))
	check(root.Put(ctx(t), "/app/leased", "good", clientv3.WithLease(lease.ID)))
	check(app.Put(ctx(t), "/app/setting", "bad"))
	check(root.Delete(ctx(t), "/app/key"))
	check(app.Delete(ctx(t), "/app/leased"))
	check(root.AuthDisable(ctx(t)))

	sendRoutine(t, s, 1000, 10*size)

	for name, want := range map[string][]string{
		"/app/setting": {"root Put ok put:/app/setting", "app Put ok put:/app/setting"},
		"/app/key":     {"root Put ok put:/app/key", "root DeleteRange ok delete:/app/key"},
		"/app/leased":  {"put:/app/leased", "app DeleteRange ok delete:/app/leased"},
	} {
		awaitHistory(t, s, want, name)
		table := strings.TrimSpace(runHistory(t, s, name).Expect(t, 0, ""))
		runUndo(t, table[strings.LastIndex(table, "\n")+1:])
		s.Etcdctl("get", name, "--print-value-only").Expect(t, 0, "^good\n$")
	}
	harness.Await(t, "the overwrite in a search by user", func() bool {
		return slices.ContainsFunc(history(t, s, "--by", "app").Changes,
			func(r record) bool { return r.String() == "app Put ok put:/app/setting" })
	})
	s.Shutdown(t)
	if used := logBytes(t, s); used > size {
		t.Errorf("the log takes %d bytes", used)
	}
	if strings.Contains(logText(t, s, ""), `"user":"app","address"`) {
		t.Error("the traffic has not rotated the files that collectors follow")
	}
}

// The limit of a list applies to the rare changes separately.
func TestHeartbeatsDoNotHideARareChange(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	client := connect(t, s)
	harness.MustCall(t)(client.Put(ctx(t), "/chora/config", ""))
	lease, err := client.Grant(ctx(t), 3600)
	harness.Must(t, err)
	for range 20 {
		harness.MustCall(t)(client.Put(ctx(t), "/chora/health", "", clientv3.WithLease(lease.ID)))
	}
	awaitHistory(t, s, []string{"Put ok put:/chora/config", "Put ok put:/chora/health", "Put ok put:/chora/health"},
		"--prefix", "/chora/", "--limit", "2")
}

// The first search skips the routine records, so the command must search again for these.
func TestRoutineAuthorAmidHeartbeats(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	client := connect(t, s)
	lease, err := client.Grant(ctx(t), 3600)
	harness.Must(t, err)
	long := "/" + strings.Repeat("k", 900)
	mustPutMany(t, client, long, 1000)
	harness.MustCall(t)(client.Put(ctx(t), "/health", "", clientv3.WithLease(lease.ID)))
	mustPutMany(t, client, long, 1000)
	awaitHistory(t, s, []string{"Put ok put:/health"}, "/health")
}
