package access

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"chorad.tests/api/harness"
)

// An entry in flight fails because of the revocation, and must not be proposed again.
func TestNoWriteFollowsARevocation(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2, "--bcrypt-cost=4")
	h := hosts[0]
	for round := range 4 {
		name := fmt.Sprint("app", round)
		leaked := issue(h, "add", name, "--prefix", "/app/")
		kv := pb.NewKVClient(dial(hosts[1], leaked.tls(t, "client")))
		admin := dial(h, issueRoot(h).tls(t, "root"))
		var writers sync.WaitGroup
		for range 64 {
			writers.Go(func() {
				for err := error(nil); err == nil; {
					_, err = kv.Put(t.Context(), &pb.PutRequest{Key: []byte("/app/" + name)})
				}
			})
		}
		harness.Await(t, "a write", func() bool { return revisionOf(t, admin, "/app/"+name) > 0 })
		revoked, err := pb.NewAuthClient(admin).RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: "revoked-client:" + name + ":1"})
		harness.Must(t, err)
		writers.Wait()
		_, err = pb.NewKVClient(admin).Put(t.Context(), &pb.PutRequest{Key: []byte("/last")})
		harness.Must(t, err)
		if last := revisionOf(t, admin, "/app/"+name); last > revoked.Header.Revision {
			t.Fatalf("%s wrote revision %d, but was revoked at %d", name, last, revoked.Header.Revision)
		}
	}
}

func issueRoot(h *host) folder {
	dir := harness.Memory(h.T)
	certs(h, dir, "client", "root").Expect(h.T, 0, "Wrote")
	return folder(dir)
}

func revisionOf(t *testing.T, conn *grpc.ClientConn, key string) int64 {
	response, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte(key)})
	harness.Must(t, err)
	if len(response.Kvs) == 0 {
		return 0
	}
	return response.Kvs[0].ModRevision
}

func TestJWTsOutlastCertsButNotARestoredRevocation(t *testing.T) {
	t.Parallel()
	key := harness.WriteFile(t, filepath.Join(harness.Memory(t), "key"), "a shared secret", 0o600)
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4", "--auth-token", "jwt,sign-method=HS256,ttl=1h,priv-key="+key)[0]
	web := issue(h, "add", "web", "--prefix", "/web/", "--gateway")
	other := issue(h, "add", "other", "--prefix", "/other/")
	snapshot := filepath.Join(harness.Memory(t), "snapshot.db")
	h.Etcdctl("snapshot", "save", snapshot).Expect(t, 0, "")
	for i := range 30 {
		h.Etcdctl("role", "add", fmt.Sprint("lost", i)).Expect(t, 0, "")
	}
	login, err := pb.NewAuthClient(dial(h, other.tls(t, "client"))).Authenticate(t.Context(),
		&pb.AuthenticateRequest{Name: "web", Password: strings.TrimSpace(web.read(t, "password"))})
	harness.Must(t, err)
	read := func() error {
		_, err := pb.NewKVClient(dial(h, other.tls(t, "client"))).Range(
			metadata.AppendToOutgoingContext(t.Context(), "token", login.Token), &pb.RangeRequest{Key: []byte("/web/key")})
		return err
	}
	issueRoot(h)
	harness.Must(t, read())

	revokeEverywhere(h, "revoke", "web")
	harness.Await(t, "the host's file", func() bool {
		text, _ := os.ReadFile(h.File("revocations"))
		return len(text) > 0
	})
	h.Member.Kill()
	harness.RequireText(t, h.Run("restore", "--from", snapshot), "lacks the revocation of web")
	h.FinishSetup()
	if err := read(); err == nil || !strings.Contains(err.Error(), "invalid auth token") {
		t.Errorf("a revoked JWT got %v", err)
	}
	// The restore's compaction must not make the member delay its flushes.
	revokeEverywhere(h, "revoke", "other")
}

func TestRenewalKeepsTheKindOfCertificate(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	issue(h, "add", "patroni", "--prefix", "/service/")
	certs(h, harness.Memory(t), "client", "patroni", "--gateway").Expect(t, 0, "Wrote")
	certs(h, harness.Memory(t), "client", "patroni").Expect(t, 0, "is one for the gateway")
	app(h, "renew", "patroni", "--out", harness.Memory(t)).Expect(t, 0, "password is unchanged")
}
