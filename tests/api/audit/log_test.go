package audit

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func moveLeader(t *testing.T, c *harness.Cluster) {
	harness.Await(t, "a leader change", func() bool {
		for i, s := range c.Members {
			status, err := connect(t, s).Status(ctx(t), s.Endpoint)
			if err != nil || status.Leader == status.Header.MemberId {
				continue
			}
			for _, other := range c.Others(c.Members[i]) {
				if _, err := connect(t, other).MoveLeader(ctx(t), status.Header.MemberId); err == nil {
					return true
				}
			}
		}
		return false
	})
}

func TestEachWriteHasOneLine(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	perMember := harness.Size(3_000, 33_334)
	acknowledged := map[string]int64{}
	var mu sync.Mutex
	var group sync.WaitGroup
	for _, s := range c.Members {
		client := connect(t, s)
		group.Go(func() {
			revisions := putMany(t, client, "/"+s.Name+"/", perMember)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(acknowledged, revisions)
		})
	}
	moveLeader(t, c)
	group.Wait()
	if len(acknowledged) < 2*perMember {
		t.Fatalf("only %d puts have succeeded", len(acknowledged))
	}
	logged := map[string]int64{}
	for _, s := range c.Members {
		s.Shutdown(t)
		for _, r := range lines(t, s, "") {
			if r.Revision == 0 {
				continue
			}
			name := r.Keys[0].Key
			if logged[name] != 0 || !strings.HasPrefix(name, "/"+s.Name+"/") {
				t.Fatalf("%s has an extra line: %+v", s.Name, r)
			}
			logged[name] = r.Revision
		}
		if strings.Contains(logText(t, s, ""), "planted-secret") {
			t.Errorf("the log of %s has a value", s.Name)
		}
	}
	if !maps.Equal(logged, acknowledged) {
		t.Errorf("%d lines differ from the %d acknowledged writes", len(logged), len(acknowledged))
	}
	t.Logf("%d writes, %d lines", len(acknowledged), len(logged))
}

func TestNoLogByDefault(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Etcdctl("put", "/a", "1").Expect(t, 0, "")
	s.Etcdctl("del", "/a").Expect(t, 0, "")
	r := awaitHistory(t, s, []string{"put:/a", "delete:/a"}, "/a")
	harness.RequireText(t, fmt.Sprint(r.Notes, r.Undo), "without --audit-log", "may be a lease expiry", "--to-revision 2")
	if entries, err := os.ReadDir(s.DataDir); err != nil || len(entries) != 1 {
		t.Errorf("the data directory has %v, %v", entries, err)
	}
}

// requireRefusedWatch sends exactly one request. Client.Watch sometimes repeats a refused one.
func requireRefusedWatch(t *testing.T, client *clientv3.Client, key string) {
	t.Helper()
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx(t))
	harness.Must(t, err)
	harness.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}))
	response, err := stream.Recv()
	harness.Must(t, err)
	harness.RequireText(t, response.CancelReason, "permission denied")
}

func TestUsersAdministrationAndRefusals(t *testing.T) {
	t.Parallel()
	s := start(t, 1, "--log-level=debug").Members[0]
	enableAuth(t, s)
	app := connectAs(t, s, "app", "planted-secret")
	_, err := app.Txn(ctx(t)).If(clientv3.Compare(clientv3.Value("/app/a"), "=", "planted-secret")).
		Then(clientv3.OpDelete("/app/a")).Else(clientv3.OpPut("/app/a", "planted-secret")).Commit()
	harness.Must(t, err)
	_, err = app.Get(ctx(t), "/app/a")
	harness.Must(t, err)
	if _, err = app.Put(ctx(t), "/other", "planted-secret"); err == nil {
		t.Fatal("the put was not refused")
	}
	if _, err = app.Get(ctx(t), "/other"); err == nil {
		t.Fatal("the read was not refused")
	}
	requireRefusedWatch(t, app, "/other")
	s.Etcdctl("--user", "app:planted-secret-2", "get", "a").Expect(t, 2, "authentication failed")
	runHistory(t, s, "--user", "app:planted-secret", "/app/a").Expect(t, 1, "needs the root role")
	awaitHistory(t, s, []string{"app Txn ok put:/app/a", "app Put refused put:/other", "app Range refused read:/other",
		"app Watch refused read:/other", "app Authenticate refused", "app Search refused read:/app/a"},
		"--by", "app", "--user", "root:planted-secret")
	harness.Command(t, harness.Patience(), "", []string{"ETCDCTL_USER=root:planted-secret"}, harness.Chorad(t),
		"history", "--endpoints", s.ClientURL, "--user", "app").Expect(t, 0, `app +127\.0\.0\.1:\d+ +put +/app/a`)

	// These requests end the login of their own caller.
	s.Etcdctl("--user", "root:planted-secret", "auth", "disable").Expect(t, 0, "")
	s.Shutdown(t)
	harness.RequireText(t, fmt.Sprint(lines(t, s, "admin")), "UserAdd ok", "RoleGrantPermission ok", "root AuthDisable ok")
	if secret := regexp.MustCompile(`planted-secret|\$2a\$|[A-Za-z]{16}\.\d+`).FindString(logText(t, s, "") + s.Log()); secret != "" {
		t.Errorf("a log has %q", secret)
	}
}

func TestFloodOfRefusalsIsSummarized(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	enableAuth(t, s)
	if done := len(putMany(t, connectAs(t, s, "app", "planted-secret"), "/other/", 2000)); done != 0 {
		t.Fatalf("%d puts were not refused", done)
	}
	s.Shutdown(t)
	requests, records := 0, lines(t, s, "refusals")
	for _, r := range records {
		if r.Method == "Put" {
			requests += max(r.Count, 1)
		}
	}
	if requests != 2000 || len(records) > 200 {
		t.Errorf("%d lines count %d requests", len(records), requests)
	}
}

func TestTimeoutIsUnknown(t *testing.T) {
	t.Parallel()
	c := start(t, 2)
	s := c.Members[0]
	s.Etcdctl("put", "/a", "1").Expect(t, 0, "")
	client := connect(t, s)
	_, err := client.Get(ctx(t), "/a")
	harness.Must(t, err)
	harness.Must(t, c.Members[1].Signal(syscall.SIGSTOP))
	short, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err = client.Delete(short, "/a"); err == nil {
		t.Fatal("the delete has succeeded without a quorum")
	}
	harness.Await(t, "the line", func() bool { return strings.Contains(logText(t, s, "deletes"), `"result":"unknown"`) })
	// The command needs no quorum.
	r := awaitHistory(t, s, []string{"Put ok put:/a", "DeleteRange unknown delete:/a"}, "/a")
	harness.RequireText(t, fmt.Sprint(r.Notes), "may have taken effect", c.Members[1].Name+" are missing: it is unreachable")
	harness.Must(t, c.Members[1].Signal(syscall.SIGCONT))
}

func TestHungDisk(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	awaitHistory(t, s, nil, "/a")
	// A write to this pipe blocks once it is full.
	path := filepath.Join(logDir(s), "puts.log")
	harness.Must(t, syscall.Mkfifo(path+".pipe", 0o600))
	harness.Must(t, os.Rename(path+".pipe", path))
	client := connect(t, s)
	// The queue of 8 MiB fills only with the lines that follow the blocked write.
	const warning = "the audit log is losing lines, because its disk is too slow"
	for round := 0; round < 10 && !strings.Contains(s.Log(), warning); round++ {
		mustPutMany(t, client, strings.Repeat("k", 1000), 4000)
	}
	s.AwaitLog(t, warning)
	if !regexp.MustCompile(`chorad_audit_dropped_lines_total\{kind="puts"\} [1-9]`).MatchString(httpCall(t, s, "/metrics", "")) {
		t.Error("no dropped line is counted")
	}
	awaitNote(t, s, "does not respond", "/a")
	s.Shutdown(t)
}

func TestUnwritableLogLeavesAGap(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	awaitHistory(t, s, nil, "/a")
	path := filepath.Join(logDir(s), "puts.log")
	harness.Must(t, os.Symlink("nowhere/puts.log", path+".link"))
	harness.Must(t, os.Rename(path+".link", path))
	mustPutMany(t, connect(t, s), "/a", 100)
	awaitNote(t, s, "lost 100 records of puts", "--by", "app")
	harness.Must(t, os.Remove(path))
	s.Etcdctl("put", "/a000000", "").Expect(t, 0, "")
	awaitHistory(t, s, []string{"Put ok put:/a000000", "Put ok put:/a000000"}, "/a000000")
	harness.RequireText(t, logText(t, s, "puts"), `"event":"gap"`, `"count":100`)
	harness.RequireText(t, httpCall(t, s, "/metrics", ""), `chorad_audit_dropped_lines_total{kind="puts"} 100`)
}

func TestOnlyAKillLeavesAGap(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	s.Etcdctl("put", "/a", "").Expect(t, 0, "")
	s.Shutdown(t)
	harness.Must(t, s.Run())
	if r := awaitHistory(t, s, []string{"Put ok put:/a"}, "/a"); len(r.Notes) > 0 {
		t.Errorf("notes after a clean restart: %q", r.Notes)
	}
	s.Kill()
	file, err := os.OpenFile(filepath.Join(logDir(s), "puts.log"), os.O_WRONLY|os.O_APPEND, 0)
	harness.Must(t, err)
	_, err = file.WriteString(`{"time":"20`)
	harness.Must(t, err)
	harness.Must(t, file.Close())
	harness.Must(t, s.Run())
	s.Etcdctl("put", "/a", "").Expect(t, 0, "")
	// The store shows that the gap hides no change, until it is compacted.
	if r := awaitHistory(t, s, []string{"Put ok put:/a", "Put ok put:/a"}, "/a"); len(r.Notes) > 0 || !r.IsComplete {
		t.Errorf("notes on a gap that hides nothing: %q", r.Notes)
	}
	since := time.Now().UTC().Format(time.RFC3339Nano)
	s.Etcdctl("put", "/c", "").Expect(t, 0, "")
	compact(t, connect(t, s))
	out := runHistory(t, s, "/b").Expect(t, 0, "^The records are incomplete, and show no change for the key /b at any time")
	harness.RequireText(t, out, "1 damaged line")
	if n := strings.Count(out, "did not stop cleanly"); n != 1 {
		t.Errorf("%d notes on one crash:\n%s", n, out)
	}
	if out := runHistory(t, s, "/b", "--since", since).Expect(t, 0, "^No change was found for the key /b since "); strings.Contains(out, "cleanly") {
		t.Errorf("a crash before the period is named:\n%s", out)
	}
}

func TestMissingPeriodsAreGaps(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	s.Etcdctl("put", "/a", "").Expect(t, 0, "")
	s.Shutdown(t)
	s.SetArgs()
	harness.Must(t, s.Run())
	s.Etcdctl("del", "/a").Expect(t, 0, "")
	s.Shutdown(t)
	s.SetArgs("--audit-log", logDir(s))
	harness.Must(t, s.Run())
	awaitNote(t, s, "while it kept no audit log", "/a")
	s = start(t, 1).Members[0]
	awaitHistory(t, s, nil, "/a")
	harness.Must(t, os.Remove(filepath.Join(logDir(s), "deletes.log")))
	awaitNote(t, s, "another program has moved", "--by", "app")
}

func TestPutsYieldOnAFullDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if harness.Run(t, "unshare", "-m", "true").Code != 0 {
		t.Skip("the test needs a mount namespace")
	}
	s := harness.Start(t, harness.Options{Args: []string{"--audit-log", dir},
		Wrap: []string{"unshare", "-m", "sh", "-c",
			`mount -t tmpfs -o size=4m none "$0" && head -c 3700k /dev/zero >"$0/other" && exec "$@"`, dir}})
	s.AwaitLog(t, "too small for --audit-log-size")
	client := connect(t, s)
	check := harness.MustCall(t)
	check(client.Put(ctx(t), "/setting", ""))
	lease, err := client.Grant(ctx(t), 3600)
	harness.Must(t, err)
	long := "/" + strings.Repeat("k", 900)
	for range 300 {
		lock := fmt.Sprintf("/lock%s/%x", long, lease.ID)
		check(client.Put(ctx(t), lock, "", clientv3.WithLease(lease.ID)))
		check(client.Delete(ctx(t), lock))
	}
	for i := range 20 {
		check(client.Put(ctx(t), fmt.Sprint(long, i), ""))
		check(client.Delete(ctx(t), fmt.Sprint(long, i)))
	}
	harness.Await(t, "all deletes", func() bool {
		return strings.Count(fmt.Sprint(history(t, s, "--prefix", long).Changes), "DeleteRange ok") == 20
	})
	awaitHistory(t, s, []string{"Put ok put:/setting"}, "/setting")
}

func TestLeasesWithoutKeysAreNoDeletes(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	s.Etcdctl("lease", "grant", "1").Expect(t, 0, "")
	harness.Await(t, "the expiry", func() bool { return strings.Contains(logText(t, s, "puts"), "LeaseExpiry") })
}

func TestConsoleRefusals(t *testing.T) {
	t.Parallel()
	console := "http://" + harness.FreeAddress(t)
	s := start(t, 1, "--listen-console-urls", console).Members[0]
	enableAuth(t, s)
	login, err := connect(t, s).Authenticate(ctx(t), "app", "planted-secret")
	harness.Must(t, err)
	harness.Run(t, "curl", "-s", console+"/console/v1/ticket", "-H", "Content-Type: application/json",
		"-H", "Authorization: "+login.Token, "-d", `{"what": "snapshot"}`).Expect(t, 0, "permission denied")
	awaitHistory(t, s, []string{"app Console refused"}, "--by", "app", "--user", "root:planted-secret")
}
