package space

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// fill writes values of that size until the limit refuses one.
func fill(t *testing.T, client *clientv3.Client, key string, bytes int) (refusal error) {
	t.Helper()
	for range 1000 {
		if _, err := put(t, client, key, bytes); err != nil {
			requireRefusal(t, "a put", err)
			return err
		}
	}
	t.Fatalf("the limit of %s refuses no put", key)
	return nil
}

func TestLimit(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	client := connect(t, s)
	lease, err := client.Grant(ctx(t), 3600)
	harness.Must(t, err)
	_, err = client.Put(ctx(t), "/jobs/leased", "", clientv3.WithLease(lease.ID))
	harness.Must(t, err)
	limit(t, s, "/jobs/", "5MB")
	limit(t, s, "/jobs/", "1MB")
	limit(t, s, "/jobs/", "1MB")
	s.Etcdctl("role", "list").Expect(t, 0, "^space-limit:/jobs/=1000000\n$")

	// A transaction needs space for one of its branches, and for all puts of that branch.
	large := strings.Repeat("v", 600_000)
	_, err = client.Txn(ctx(t)).Then(clientv3.OpPut("/jobs/a", large),
		clientv3.OpTxn(nil, nil, []clientv3.Op{clientv3.OpPut("/jobs/b", large)})).Commit()
	requireRefusal(t, "two puts in one branch", err)
	_, err = client.Txn(ctx(t)).Then(clientv3.OpPut("/jobs/a", large)).Else(clientv3.OpPut("/jobs/b", large)).Commit()
	harness.Must(t, err)
	_, err = client.Put(ctx(t), "/jobs/a", "", clientv3.WithIgnoreValue())
	requireRefusal(t, "a put that repeats the value", err)

	harness.RequireText(t, fill(t, client, "/jobs/a", 10_000).Error(), `the prefix "/jobs/"`, "its limit of 1.0 MB")
	fill(t, client, "/jobs/a", 0)
	if row := measure(t, s).Rows[0]; row.Live+row.History > 1_000_000 || row.Live+row.History < 999_900 {
		t.Fatalf("the writes stop at %+v", row)
	}
	_, err = client.Txn(ctx(t)).Else(clientv3.OpPut("/jobs/c", "")).Commit()
	requireRefusal(t, "a put in the other branch", err)
	for path, body := range map[string]string{
		"/v3/kv/put":            `{"key": "L2pvYnMvYQ=="}`,
		"/v3/lock/lock":         `{"name": "L2pvYnMvYQ=="}`,
		"/v3/election/campaign": `{"name": "L2pvYnMvYQ=="}`,
	} {
		response, err := s.HTTP(harness.Patience()).Post(s.ClientURL+path, "application/json", strings.NewReader(body))
		harness.Must(t, err)
		text, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusTooManyRequests || !strings.Contains(string(text), `prefix \"/jobs/\"`) {
			t.Errorf("%s: %s %s", path, response.Status, text)
		}
	}
	harness.RequireText(t, get(t, s, "/metrics"), `chorad_space_limit_bytes{prefix="/jobs/"} 1e+06`,
		`chorad_space_used_bytes{prefix="/jobs/"} 9999`, `chorad_space_refused_writes_total{prefix="/jobs/"} 8`)
	s.AwaitLog(t, "refusing writes under a prefix")
	chorad(t, s, "doctor").Expect(t, 3, "WARNING space-limits: The prefix /jobs/ uses")
	chorad(t, s, "space", "/jobs/a").Expect(t, 0, `1.0 MB .* 100%  /jobs/\n`)

	// Everything else continues.
	mustPut(t, client, "/jobs", 100_000)
	mustPut(t, client, "/jobs0", 100_000)
	_, err = client.KeepAliveOnce(ctx(t), lease.ID)
	harness.Must(t, err)
	_, err = client.Txn(ctx(t)).Then(clientv3.OpGet("/jobs/a"), clientv3.OpDelete("/jobs/a"),
		clientv3.OpPut("/other", "")).Commit()
	harness.Must(t, err)
	_, err = client.Delete(ctx(t), "/jobs/leased")
	harness.Must(t, err)
	s.Etcdctl("alarm", "list").Expect(t, 0, "^$")

	// The deleted keys count until they are compacted.
	_, err = put(t, client, "/jobs/a", 0)
	requireRefusal(t, "a put after the deletes", err)
	chorad(t, s, "undo", "--prefix", "/jobs/", "--to-revision", "3", "--yes").Expect(t, 1,
		`space limit exceeded[^;]*\n.*Do not compact yet.* Raise the limit`)
	_, err = client.Compact(ctx(t), mustPut(t, client, "/other", 0), clientv3.WithCompactPhysical())
	harness.Must(t, err)
	mustPut(t, client, "/jobs/a", 900_000)
	chorad(t, s, "space", "limit", "/jobs/", "none").Expect(t, 0, "is removed")
	mustPut(t, client, "/jobs/a", 900_000)
}

// A watcher of another prefix that reads slowly makes a compaction wait for up to ten minutes.
func TestLimitEndsTheWaitForWatchers(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	client := connect(t, s)
	limit(t, s, "/jobs/", "1MB")
	for range 400 {
		mustPut(t, client, "/other", 100_000)
	}
	response, err := s.HTTP(0).Post(s.ClientURL+"/v3/watch", "application/json",
		strings.NewReader(`{"create_request": {"key": "L290aGVy", "start_revision": 2}}`))
	harness.Must(t, err)
	defer func() { _ = response.Body.Close() }()
	go func() {
		for err := error(nil); err == nil; time.Sleep(100 * time.Millisecond) {
			_, err = io.CopyN(io.Discard, response.Body, 30_000)
		}
	}()
	fill(t, client, "/jobs/a", 100_000)
	_, err = client.Compact(ctx(t), mustPut(t, client, "/other", 0))
	harness.Must(t, err)
	s.AwaitLog(t, "the compaction is waiting for readers")
	harness.Await(t, "a put", func() bool { _, err := put(t, client, "/jobs/a", 100_000); return err == nil })
	s.AwaitLog(t, "a prefix at its limit needs the space")
}

func TestLimitSurvives(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{
		"--snapshot-count=10", "--snapshot-catchup-entries=5"}}, "", "", "")
	first, lagging := cluster.Members[0], cluster.Members[2]
	lagging.Kill()
	client := connect(t, first)
	harness.Await(t, "a put", func() bool { _, err := put(t, client, "/other", 0); return err == nil })
	chorad(t, first, "space", "limit", "/jobs/", "100kB").Expect(t, 3,
		"The limit of /jobs/ is 100 kB(?s).*the member "+lagging.Name+" did not respond")
	fill(t, client, "/jobs/a", 500)
	// Only a restarted leader is sure to have dropped the entries from its memory.
	for _, s := range cluster.Others(lagging) {
		s.Kill()
	}
	for _, s := range cluster.Others(lagging) {
		harness.Must(t, s.Launch())
	}
	lagging.Restart(t)

	snapshot := filepath.Join(harness.TempDir(t), "snapshot.db")
	requireLimit := func(s *harness.Server) {
		t.Helper()
		client := connect(t, s)
		harness.Await(t, "a put", func() bool { _, err := put(t, client, "/other", 0); return err == nil })
		_, err := put(t, client, "/jobs/a", 500)
		requireRefusal(t, "a put at "+s.Name, err)
	}
	for _, s := range cluster.Members {
		requireLimit(s)
	}
	lagging.AwaitLog(t, "applied snapshot")
	lagging.Etcdctl("snapshot", "save", snapshot).Expect(t, 0, "")
	restored := harness.New(t, harness.Options{})
	harness.Run(t, harness.Tool(t, "etcdutl"), "snapshot", "restore", snapshot, "--data-dir", restored.DataDir,
		"--initial-cluster", "default="+restored.PeerURL, "--initial-advertise-peer-urls", restored.PeerURL).Expect(t, 0, "")
	harness.Must(t, restored.Run())
	requireLimit(restored)
}

func TestLimitBesideEtcd(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", harness.Tool(t, "etcd"))
	own, etcd := cluster.Members[0], cluster.Members[2]
	for _, endpoint := range []*harness.Server{own, etcd} {
		var result harness.Result
		harness.Eventually(harness.Patience(), func() bool {
			result = chorad(t, endpoint, "space", "limit", "/jobs/", "10kB")
			return strings.Count(result.Stderr, "Warning") == 1 && !strings.Contains(result.Stderr, "did not respond")
		})
		result.Expect(t, 3, `bytes\)\.[^\n]*\nWarning: the member `+etcd.Name+" does not enforce the limit[^\n]*\n$")
	}
	harness.Run(t, harness.Chorad(t), "space", "--endpoints", etcd.ClientURL+","+own.ClientURL).Expect(t, 0, "/jobs/")
	chorad(t, etcd, "space").Expect(t, 1, "every endpoint that responded is etcd")
	// Every member applies a write that etcd has admitted.
	revision := mustPut(t, connect(t, etcd), "/jobs/a", 20_000)
	response, err := connect(t, own).Get(ctx(t), "/jobs/a")
	harness.Must(t, err)
	if len(response.Kvs) != 1 || response.Kvs[0].ModRevision != revision {
		t.Fatalf("got %v", response.Kvs)
	}
	_, err = put(t, connect(t, own), "/jobs/b", 0)
	requireRefusal(t, "a put", err)
}

func TestPermissions(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	for _, line := range []string{"user add root:secret", "user add app:secret", "role add app",
		"role grant-permission app readwrite /app/ --prefix", "user grant-role app app", "put /hidden/key value",
		"put /app/key value", "auth enable"} {
		s.Etcdctl(strings.Fields(line)...).Expect(t, 0, "")
	}
	for _, user := range []string{"", "app:secret"} {
		chorad(t, s, "space", "limit", "/app/", "0", "--user", user).Expect(t, 1, "needs a user with the root role")
		for _, prefix := range []string{"", "/", "/hidden/"} {
			chorad(t, s, "space", prefix, "--user", user).Expect(t, 1, "may read the whole prefix")
		}
	}
	for _, prefix := range []string{"/app/", "/hidden/"} {
		limit(t, s, prefix, "0", "--user", "root:secret")
	}
	if out := chorad(t, s, "space", "/app/", "--user", "app:secret").Expect(t, 0, "/app/key"); strings.Contains(out, "hidden") {
		t.Errorf("another prefix is disclosed:\n%s", out)
	}
	if out := chorad(t, s, "doctor", "--user", "app:secret").Stdout; strings.Contains(out, "space-limits: etcdserver") {
		t.Errorf("the doctor fails a check that only needs a permission:\n%s", out)
	}
	s.Etcdctl("--user", "app:secret", "put", "/app/key", "v").Expect(t, 1, "space limit exceeded")
	s.Etcdctl("--user", "root:secret", "put", "/app/key", "v").Expect(t, 1, "space limit exceeded")
	s.Etcdctl("--user", "app:secret", "put", "/hidden/key", "v").Expect(t, 1, "permission denied")
	s.Etcdctl("--user", "app:secret", "lock", "/hidden/key", "true").Expect(t, 1, "permission denied")
	harness.RequireText(t, get(t, s, "/metrics"), fmt.Sprintln(`chorad_space_refused_writes_total{prefix="/hidden/"}`, 0))

	// A denied put does not put the name of a nearly full folder into the metrics.
	s.Etcdctl("--user", "root:secret", "put", "/agents/secret/key", strings.Repeat("v", 9500)).Expect(t, 0, "")
	limit(t, s, "/agents/", "10kB", "--each", "--user", "root:secret")
	for user, isListed := range []bool{false, true} {
		s.Etcdctl("--user", []string{"app:secret", "root:secret"}[user], "put", "/agents/secret/key", "v")
		if strings.Contains(get(t, s, "/metrics"), "/agents/secret/") != isListed {
			t.Errorf("the folder's series exists: %v, want %v", !isListed, isListed)
		}
	}

	// An empty request of chorad.Members/Features, without credentials.
	h := harness.DialH2(t, s.Endpoint)
	h.Open(1, false, harness.GRPCHeaders("/chorad.Members/Features"))
	harness.Must(t, h.Framer.WriteData(1, true, harness.Message(0, nil)))
	harness.RequireText(t, h.Await(1, harness.Patience()).String(), "user name is empty")
}
