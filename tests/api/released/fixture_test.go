package released

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// The workload of the fixtures in testdata/releases. Stored fixtures depend on
// these values.
const (
	fixtureRootPassword = "root-password"
	fixtureUserPassword = "reader-password"
	fixtureCompaction   = 60
)

func grantFixedLease(t *testing.T, client *clientv3.Client, id int64) clientv3.OpOption {
	t.Helper()
	harness.MustCall(t)(pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(harness.Context(t),
		&pb.LeaseGrantRequest{ID: id, TTL: 1_000_000 + id}))
	return clientv3.WithLease(clientv3.LeaseID(id))
}

// writeFixtureStart writes the part that an index checkpoint covers.
func writeFixtureStart(t *testing.T, client *clientv3.Client) {
	must := harness.MustCall(t)
	for i := range 90 {
		must(client.Put(harness.Context(t), fmt.Sprintf("app/%02d", i%25),
			strings.Repeat(fmt.Sprint(i, ";"), i)))
	}
	must(client.Delete(harness.Context(t), "app/1", clientv3.WithPrefix()))
	must(client.Put(harness.Context(t), "app/12", "created again"))
	must(client.Put(harness.Context(t), "binary\x00\xff", "\x00\x01\xfe\xff"))
	must(client.Put(harness.Context(t), "empty", ""))
	must(client.Put(harness.Context(t), strings.Repeat("long key ", 100), "x"))
	must(client.Put(harness.Context(t), "large", strings.Repeat("overflow pages ", 2000)))
	must(client.Put(harness.Context(t), "leased/1", "a", grantFixedLease(t, client, 16)))
	must(client.Put(harness.Context(t), "leased/2", "b", grantFixedLease(t, client, 32)))
	must(client.Compact(harness.Context(t), fixtureCompaction, clientv3.WithCompactPhysical()))
	must(client.RoleAdd(harness.Context(t), "root"))
	must(client.UserAdd(harness.Context(t), "root", fixtureRootPassword))
	must(client.UserGrantRole(harness.Context(t), "root", "root"))
	must(client.RoleAdd(harness.Context(t), "readers"))
	must(client.RoleGrantPermission(harness.Context(t), "readers", "app/", "app0",
		clientv3.PermissionType(clientv3.PermRead)))
}

// writeFixtureEnd writes the part that the killed member has only in its WAL.
func writeFixtureEnd(t *testing.T, client *clientv3.Client) {
	must := harness.MustCall(t)
	must(client.Txn(harness.Context(t)).Then(clientv3.OpPut("txn/1", "a"),
		clientv3.OpDelete("app/03"), clientv3.OpPut("txn/2", "b")).Commit())
	must(client.Revoke(harness.Context(t), 32))
	must(client.Put(harness.Context(t), "leased/3", "c", grantFixedLease(t, client, 48)))
	must(client.Put(harness.Context(t), "app/00", "newest"))
	must(client.UserAdd(harness.Context(t), "reader", fixtureUserPassword))
	must(client.UserGrantRole(harness.Context(t), "reader", "readers"))
	must(client.RoleGrantPermission(harness.Context(t), "readers", "inbox", "",
		clientv3.PermissionType(clientv3.PermReadWrite)))
	must(client.AuthEnable(harness.Context(t)))
}

// fixtureContent lists the keys and the hash at every revision after the compaction,
// the events, leases, users and roles.
func fixtureContent(t *testing.T, s *harness.Server) []string {
	t.Helper()
	client := dialAs(t, s.Endpoint, "root", fixtureRootPassword)
	defer client.Close()
	var revs []int64
	for rev, head := int64(fixtureCompaction+1), harness.HeadRevision(t, client); rev <= head; rev++ {
		revs = append(revs, rev)
	}
	lines := content(t, client, revs)
	status, err := client.AuthStatus(harness.Context(t))
	harness.MustCall(t)(status, err)
	lines = append(lines, fmt.Sprint("auth: ", status.Enabled, status.AuthRevision))
	users, err := client.UserList(harness.Context(t))
	harness.MustCall(t)(users, err)
	for _, name := range users.Users {
		user, err := client.UserGet(harness.Context(t), name)
		harness.MustCall(t)(user, err)
		lines = append(lines, fmt.Sprint("user ", name, ": ", user.Roles))
	}
	roles, err := client.RoleList(harness.Context(t))
	harness.MustCall(t)(roles, err)
	for _, name := range roles.Roles {
		role, err := client.RoleGet(harness.Context(t), name)
		harness.MustCall(t)(role, err)
		lines = append(lines, "role "+name)
		for _, p := range role.Perm {
			lines = append(lines, fmt.Sprintf("permission: %v %q %q", p.PermType, p.Key,
				p.RangeEnd))
		}
	}
	return lines
}

// writeFixture implements testdata/releases/make.
func writeFixture(t *testing.T, commit string) {
	dir := harness.TempDir(t)
	flags := []string{"--bcrypt-cost", "4", "--snapshot-count", "50"}

	etcd := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd"), Args: flags})
	writeFixtureStart(t, harness.NewClient(t, etcd))
	writeFixtureEnd(t, harness.NewClient(t, etcd))
	expected := fixtureContent(t, etcd)
	harness.Must(t, os.WriteFile(filepath.Join(dir, "expected.txt"),
		[]byte(strings.Join(expected, "\n")), 0o600))

	s := harness.Start(t, harness.Options{Binary: harness.Released(t, commit),
		DataDir: filepath.Join(dir, "stopped"), Args: flags})
	writeFixtureStart(t, harness.NewClient(t, s))
	s.Shutdown(t)
	s.SetArgs(append(flags, "--backend-batch-interval", "1h")...)
	s.Restart(t)
	writeFixtureEnd(t, harness.NewClient(t, s))
	s.Kill()
	harness.MustRun(t, "cp", "-a", s.DataDir, filepath.Join(dir, "killed"))

	s.Restart(t)
	sameContent(t, expected, fixtureContent(t, s))
	harness.MustRun(t, harness.Tool(t, "etcdctl"), "--endpoints", s.Endpoint, "--user",
		"root:"+fixtureRootPassword, "snapshot", "save", filepath.Join(dir, "snapshot.db"))
	s.Shutdown(t)
	packFixture(t, commit, dir)
}
