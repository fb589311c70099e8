package access

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

func TestApplicationWithPassword(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	f := folder(filepath.Join(harness.Memory(t), "web"))
	add := []string{"app", "add", "web", "--prefix", "/web/", "--out", string(f)}
	p.chorad(add...).Expect(t, 0, "now has its password")
	password := f.read(t, "password")
	p.chorad(add...).Expect(t, 0, "still has its password")
	p.chorad("app", "add", "web", "--prefix", "/more/", "--out", harness.Memory(t)).Expect(t, 3, "no folder was written")
	f.etcdctl(t, "put", "/more/key", "value").Expect(t, 0, "OK")

	p.chorad("app", "revoke", "web").Expect(t, 0, "are revoked")
	f.etcdctl(t, "get", "/web/key").Expect(t, 2, "authentication failed")
	p.chorad("app", "renew", "web", "--out", string(f)).Expect(t, 0, "old password no longer works")
	p.chorad("app", "revoke", "web", "--check").Expect(t, 0, "in force on all members")
	f.etcdctl(t, "get", "/more/key").Expect(t, 0, "value")
	p.Etcdctl("get", "/web/key", "--user", "web:"+strings.TrimSpace(password)).Expect(t, 2, "authentication failed")
}

func TestRevocationEndsLogins(t *testing.T) {
	t.Parallel()
	key := harness.WriteFile(t, filepath.Join(harness.Memory(t), "key"), "a shared secret", 0o600)
	for _, tokens := range []string{"simple", "jwt,sign-method=HS256,priv-key=" + key} {
		p := startPlain(t, "--auth-token", tokens)
		p.root("user grant-role app root")
		ctx := p.as("app")
		events := watch(ctx, t, p.conn, "/app/")
		p.chorad("app", "revoke", "app").Expect(t, 0, "are revoked")
		p.root("put /app/key secret")
		events.expect(stopped)
		_, leaseErr := pb.NewLeaseClient(p.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
		_, listErr := pb.NewAuthClient(p.conn).UserList(ctx, &pb.AuthUserListRequest{})
		for _, err := range []error{leaseErr, listErr} {
			if err == nil || !strings.Contains(err.Error(), "invalid auth token") {
				t.Errorf("%s: got %v", tokens, err)
			}
		}
	}
}

// As in etcd, an outdated JWT fails every transaction, but a list of leases only if a key has to be checked.
func TestOutdatedJWTInRequestsWithoutKeys(t *testing.T) {
	t.Parallel()
	key := harness.WriteFile(t, filepath.Join(harness.Memory(t), "key"), "a shared secret", 0o600)
	p := startPlain(t, "--auth-token", "jwt,sign-method=HS256,priv-key="+key)
	kv, leases, ctx := pb.NewKVClient(p.conn), pb.NewLeaseClient(p.conn), p.as("app")
	lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 600})
	harness.Must(t, err)
	requireOutdated := func(request string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "revision of auth store is old") {
			t.Errorf("%s: got %v", request, err)
		}
	}

	p.root("role add other")
	_, err = kv.Txn(ctx, &pb.TxnRequest{})
	requireOutdated("an empty transaction", err)
	_, err = leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	harness.Must(t, err)

	p.root(fmt.Sprintf("put /app/key value --lease %x", lease.ID))
	_, err = leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	requireOutdated("a list of leases with a key", err)
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	p.root("role add shared", "user grant-role app shared", "role add left", "role grant-permission left read /secret")
	used := filepath.Dir(harness.WriteFile(t, filepath.Join(harness.Memory(t), "client.pem"), "", 0o600))
	unused := filepath.Join(harness.Memory(t), "unused")
	before := p.Etcdctl("auth", "status", "--user", "root:secret").Expect(t, 0, "")
	for _, c := range []struct {
		line string
		code int
		text string
	}{
		{"add web", 128, "at least one --prefix"},
		{"add web --prefix=", 128, "--prefix is empty"},
		{"add a:b --prefix /a/", 128, "colon"},
		{"add a\x1b[2J --prefix /a/", 128, "printable"},
		{"add web --prefix /a/ --limit 10M", 128, "invalid size"},
		{"add web --prefix /a/ --limit 1MB --read-only", 128, "space limit"},
		{"add ../web --prefix /a/", 1, "cannot name the folder"},
		{"add root --prefix /a/ --out " + unused, 1, "administrator"},
		{"add shared --prefix /a/ --out " + unused, 1, "the user app has the role shared"},
		{"add left --prefix /a/ --out " + unused, 1, "other permissions too"},
		{"revoke app --check", 1, "no revocation of app"},
		{"add web --prefix /a/ --out " + used, 1, "has other files"},
		{"renew web --out " + unused, 1, "no such user"},
		{"remove web", 1, "no such user"},
		{"revoke root", 1, "lock itself out"},
	} {
		p.chorad(append([]string{"app"}, strings.Fields(c.line)...)...).Expect(t, c.code, c.text)
	}
	p.Etcdctl("auth", "status", "--user", "root:secret").Expect(t, 0, before)
	harness.Run(t, harness.Chorad(t), "app", "list", "--endpoints", p.Endpoint, "--user", "app:secret").
		Expect(t, 1, "needs a user with the root role")
}

func TestRevocationBesideEtcd(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--bcrypt-cost=4"}}, "", harness.Tool(t, "etcd"))
	etcd := cluster.Members[1]
	etcd.Etcdctl("user", "add", "root:secret").Expect(t, 0, "")
	etcd.Etcdctl("auth", "enable").Expect(t, 0, "")
	p := &plain{Server: etcd, t: t}
	f := folder(filepath.Join(harness.Memory(t), "web"))
	p.chorad("app", "add", "web", "--prefix", "/web/", "--out", string(f)).Expect(t, 0, "now has")
	p.chorad("app", "list").Expect(t, 0, "web .* /web/")
	result := p.chorad("app", "revoke", "web")
	if result.Expect(t, 3, "the member "+etcd.Name+" d"); strings.Contains(result.Stdout, "are revoked") {
		t.Errorf("it reports success:\n%s", result.Stdout)
	}
	f.etcdctl(t, "get", "/web/key").Expect(t, 2, "authentication failed")
}
