package api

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

// mustCall returns a function that fails the test if a client call has failed.
func mustCall(t *testing.T) func(response any, err error) {
	return func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
}

func grantFixedLease(t *testing.T, client *clientv3.Client, id int64) clientv3.OpOption {
	t.Helper()
	mustCall(t)(pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(timeout(t),
		&pb.LeaseGrantRequest{ID: id, TTL: 1_000_000 + id}))
	return clientv3.WithLease(clientv3.LeaseID(id))
}

// writeFixtureStart writes the part that an index checkpoint covers.
func writeFixtureStart(t *testing.T, client *clientv3.Client) {
	must := mustCall(t)
	for i := range 90 {
		must(client.Put(timeout(t), fmt.Sprintf("app/%02d", i%25),
			strings.Repeat(fmt.Sprint(i, ";"), i)))
	}
	must(client.Delete(timeout(t), "app/1", clientv3.WithPrefix()))
	must(client.Put(timeout(t), "app/12", "created again"))
	must(client.Put(timeout(t), "binary\x00\xff", "\x00\x01\xfe\xff"))
	must(client.Put(timeout(t), "empty", ""))
	must(client.Put(timeout(t), strings.Repeat("long key ", 100), "x"))
	must(client.Put(timeout(t), "large", strings.Repeat("overflow pages ", 2000)))
	must(client.Put(timeout(t), "leased/1", "a", grantFixedLease(t, client, 16)))
	must(client.Put(timeout(t), "leased/2", "b", grantFixedLease(t, client, 32)))
	must(client.Compact(timeout(t), fixtureCompaction, clientv3.WithCompactPhysical()))
	must(client.RoleAdd(timeout(t), "root"))
	must(client.UserAdd(timeout(t), "root", fixtureRootPassword))
	must(client.UserGrantRole(timeout(t), "root", "root"))
	must(client.RoleAdd(timeout(t), "readers"))
	must(client.RoleGrantPermission(timeout(t), "readers", "app/", "app0",
		clientv3.PermissionType(clientv3.PermRead)))
}

// writeFixtureEnd writes the part that the killed member has only in its WAL.
func writeFixtureEnd(t *testing.T, client *clientv3.Client) {
	must := mustCall(t)
	must(client.Txn(timeout(t)).Then(clientv3.OpPut("txn/1", "a"),
		clientv3.OpDelete("app/03"), clientv3.OpPut("txn/2", "b")).Commit())
	must(client.Revoke(timeout(t), 32))
	must(client.Put(timeout(t), "leased/3", "c", grantFixedLease(t, client, 48)))
	must(client.Put(timeout(t), "app/00", "newest"))
	must(client.UserAdd(timeout(t), "reader", fixtureUserPassword))
	must(client.UserGrantRole(timeout(t), "reader", "readers"))
	must(client.RoleGrantPermission(timeout(t), "readers", "inbox", "",
		clientv3.PermissionType(clientv3.PermReadWrite)))
	must(client.AuthEnable(timeout(t)))
}

// fixtureContent lists the keys and the hash at every revision after the compaction,
// the events, leases, users and roles.
func fixtureContent(t *testing.T, s *harness.Server) []string {
	t.Helper()
	client := dialAs(t, s.Endpoint, "root", fixtureRootPassword)
	defer client.Close()
	var revs []int64
	for rev, head := int64(fixtureCompaction+1), headRevision(t, client); rev <= head; rev++ {
		revs = append(revs, rev)
	}
	lines := content(t, client, revs)
	status, err := client.AuthStatus(timeout(t))
	mustCall(t)(status, err)
	lines = append(lines, fmt.Sprint("auth: ", status.Enabled, status.AuthRevision))
	users, err := client.UserList(timeout(t))
	mustCall(t)(users, err)
	for _, name := range users.Users {
		user, err := client.UserGet(timeout(t), name)
		mustCall(t)(user, err)
		lines = append(lines, fmt.Sprint("user ", name, ": ", user.Roles))
	}
	roles, err := client.RoleList(timeout(t))
	mustCall(t)(roles, err)
	for _, name := range roles.Roles {
		role, err := client.RoleGet(timeout(t), name)
		mustCall(t)(role, err)
		lines = append(lines, "role "+name)
		for _, p := range role.Perm {
			lines = append(lines, fmt.Sprintf("permission: %v %q %q", p.PermType, p.Key,
				p.RangeEnd))
		}
	}
	return lines
}

func mustRun(t *testing.T, name string, args ...string) {
	t.Helper()
	if got := harness.Command(t, harness.Patience(), "", nil, name, args...); got.Code != 0 {
		t.Fatalf("%s %v: exit code %d: %s", name, args, got.Code, got.Stderr)
	}
}

// writeFixture implements testdata/releases/make.
func writeFixture(t *testing.T, commit string) {
	dir := harness.TempDir(t)
	flags := []string{"--bcrypt-cost", "4", "--snapshot-count", "50"}

	etcd := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd"), Args: flags})
	writeFixtureStart(t, httpClient(t, etcd))
	writeFixtureEnd(t, httpClient(t, etcd))
	expected := fixtureContent(t, etcd)
	harness.Must(t, os.WriteFile(filepath.Join(dir, "expected.txt"),
		[]byte(strings.Join(expected, "\n")), 0o600))

	s := harness.Start(t, harness.Options{Binary: releasedBinary(t, commit),
		DataDir: filepath.Join(dir, "stopped"), Args: flags})
	writeFixtureStart(t, httpClient(t, s))
	s.Shutdown(t)
	s.SetArgs(append(flags, "--backend-batch-interval", "1h")...)
	s.Restart(t)
	writeFixtureEnd(t, httpClient(t, s))
	s.Kill()
	mustRun(t, "cp", "-a", s.DataDir, filepath.Join(dir, "killed"))

	s.Restart(t)
	sameContent(t, expected, fixtureContent(t, s))
	mustRun(t, harness.Tool(t, "etcdctl"), "--endpoints", s.Endpoint, "--user",
		"root:"+fixtureRootPassword, "snapshot", "save", filepath.Join(dir, "snapshot.db"))
	s.Shutdown(t)
	packFixture(t, commit, dir)
}
