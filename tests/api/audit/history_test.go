package audit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func runUndo(t *testing.T, command string) {
	t.Helper()
	harness.Run(t, "bash", "-c", `chorad() { "$0" "$@"; }; `+command, harness.Chorad(t)).Expect(t, 0, "")
}

func compact(t *testing.T, client *clientv3.Client) {
	t.Helper()
	response, err := client.Put(ctx(t), "/compacted", "")
	harness.Must(t, err)
	_, err = client.Compact(ctx(t), response.Header.Revision, clientv3.WithCompactPhysical())
	harness.Must(t, err)
}

func TestHistoryAcrossMembers(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	a, b, last := c.Members[0], c.Members[1], c.Members[2]
	client := connect(t, a)
	lease, err := client.Grant(ctx(t), 3)
	harness.Must(t, err)
	_, err = client.Put(ctx(t), "/svc/health", "up", clientv3.WithLease(lease.ID))
	harness.Must(t, err)
	awaitHistory(t, b, []string{"Put ok put:/svc/health", "LeaseExpiry ok delete:/svc/health"}, "/svc/health")
	harness.RequireText(t, httpCall(t, b, "/v3/kv/put", `{"key": "L3N2Yy9tZXRh", "value": "djE="}`), "revision")
	harness.RequireText(t, httpCall(t, b, "/v3/lock/lock", `{"name": "L2xvY2s="}`), "key")
	last.Etcdctl("del", "--prefix", "/svc/").Expect(t, 0, "1")

	r := awaitHistory(t, a, []string{"Put ok put:/svc/health", "LeaseExpiry ok delete:/svc/health",
		"Put ok put:/svc/meta", "DeleteRange ok delete:/svc/meta"}, "--prefix", "/svc/", "--since", "1h")
	for _, change := range r.Changes[2:] {
		if !strings.HasPrefix(change.Address, "127.0.0.1:") || change.Time == "" {
			t.Errorf("a record lacks its origin: %#v", change)
		}
	}
	harness.RequireText(t, fmt.Sprint(history(t, b, "--prefix", "/lock").Changes), "Lock ok put:/lock/")
	table := runHistory(t, a, "--prefix", "/svc/").Expect(t, 0, `lease expiry +/svc/health\n(.*\n)*.* delete +/svc/meta\n`)
	if !strings.HasSuffix(table, "\n"+r.Undo+"\n") {
		t.Fatalf("the table does not end with %q:\n%s", r.Undo, table)
	}

	last.Kill()
	r = awaitHistory(t, a, []string{"Put ok put:/svc/meta", "delete:/svc/meta"}, "/svc/meta")
	harness.RequireText(t, fmt.Sprint(r.Notes), last.Name+" are missing: it is unreachable")
	harness.Await(t, "a leader", func() bool { return a.Etcdctl("put", "/other", "").Code == 0 })
	runUndo(t, r.Undo)
	a.Etcdctl("get", "/svc/meta", "--print-value-only").Expect(t, 0, "^v1\n$")
}

func TestPutsDoNotDisplaceADelete(t *testing.T) {
	t.Parallel()
	s := start(t, 1, "--audit-log-size=1MB").Members[0]
	client := connect(t, s)
	s.Etcdctl("put", "/a/gone", "v").Expect(t, 0, "")
	s.Etcdctl("del", "/a/gone").Expect(t, 0, "")
	mustPutMany(t, client, "/a/", 8000)
	awaitHistory(t, s, []string{"put:/a/gone", "DeleteRange ok delete:/a/gone"}, "/a/gone")
	if size := len(logText(t, s, "puts")); size > 250_000 || size < 90_000 {
		t.Errorf("the puts take %d bytes", size)
	}

	// The pages have each revision once, and the first page already has the delete.
	r := history(t, s, "--prefix", "/a/", "--limit", "1000")
	harness.RequireText(t, r.Undo, "--prefix /a/gone --to-revision 2 --until-revision 3")
	seen := map[int64]bool{}
	for range 10 {
		for _, change := range r.Changes {
			if seen[change.Revision] && change.Revision != 3 {
				t.Fatalf("revision %d is listed twice", change.Revision)
			}
			seen[change.Revision] = true
		}
		if r.Next == 0 {
			break
		}
		r = history(t, s, "--prefix", "/a/", "--limit", "1000", "--until-revision", fmt.Sprint(r.Next))
	}
	if len(seen) != 8002 {
		t.Errorf("the pages have %d revisions", len(seen))
	}
}

func TestKeyInsideADeletedRange(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	client := connect(t, s)
	// A revision with more than 4,096 changes is recorded in another way.
	for prefix, n := range map[string]int{"/few/": 500, "/many/": 5000} {
		inside := prefix + "000400"
		mustPutMany(t, client, prefix, n)
		s.Etcdctl("del", "--prefix", prefix).Expect(t, 0, "")
		r := awaitHistory(t, s, []string{"Put ok put:" + inside, "DeleteRange ok delete:" + inside}, inside)
		awaitHistory(t, s, nil, inside+"-never-existed")
		compact(t, client)
		harness.RequireText(t, r.Undo, "--prefix "+inside+" ")
		harness.RequireText(t, runHistory(t, s, inside).Expect(t, 0, `delete .* up to .* of the keys in this range\)`),
			"may cover others too", "needs a continuous backup")
	}
}

func TestKeysStayText(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	client := connect(t, s)
	names := []string{"/k\n{\"time\":\"forged\"}", "/k\x1b[2J\u009b\u202e", `/k\x0a'$(false)`, "/k\xff\xc3", "/käö/",
		"/k" + strings.Repeat("long", 1000)}
	for _, name := range names {
		_, err := client.Put(ctx(t), name, "v")
		harness.Must(t, err)
		_, err = client.Delete(ctx(t), name)
		harness.Must(t, err)
		runUndo(t, history(t, s, name).Undo)
		if response, err := client.Get(ctx(t), name); err != nil || response.Count != 1 {
			t.Errorf("%q was not restored: %v", name, err)
		}
	}
	// Without the store, the records alone must match the keys.
	compact(t, client)
	for _, name := range names {
		if r := history(t, s, name); len(r.Changes) != 3 || r.Changes[1].Method != "DeleteRange" {
			t.Errorf("%q has the changes %v", name, r.Changes)
		}
	}
	table := runHistory(t, s, "--prefix", "").Expect(t, 0, "")
	s.Shutdown(t)
	if n := len(lines(t, s, "deletes")); n != len(names)+2 {
		t.Errorf("the deletes have %d lines", n)
	}
	if all := table + logText(t, s, ""); strings.ContainsAny(all, "\x1b\u009b\u202e\ufffd") {
		t.Errorf("a control character is printed: %q", all)
	}
}

func TestRestoreDoesNotReuseRecords(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	s.Etcdctl("snapshot", "save", snapshot).Expect(t, 0, "")
	s.Etcdctl("put", "/a", "").Expect(t, 0, "")
	s.Etcdctl("del", "/a").Expect(t, 0, "")
	s.Shutdown(t)
	restored := filepath.Join(filepath.Dir(s.DataDir), "restored")
	harness.Run(t, harness.Chorad(t), "snapshot", "restore", snapshot, "--data-dir", restored, "--name", s.Name,
		"--initial-cluster", s.Name+"="+s.PeerURL, "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
	harness.Must(t, os.Rename(logDir(s), filepath.Join(restored, "audit")))
	harness.Must(t, os.RemoveAll(s.DataDir))
	harness.Must(t, os.Rename(restored, s.DataDir))
	harness.Must(t, s.Run())
	s.Etcdctl("put", "/a", "").Expect(t, 0, "")
	r := awaitHistory(t, s, []string{"Put ok put:/a", "DeleteRange ok delete:/a", "Put ok put:/a"}, "/a")
	if !r.Changes[1].OtherTimeline || r.Changes[2].OtherTimeline || r.Undo != "" {
		t.Errorf("%#v", r)
	}
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	for pattern, args := range map[string][]string{
		"pass a key, --prefix": {},
		"not both":             {"/a", "--prefix", "/b"},
		"is empty":             {""},
		"at most 1000":         {"/a", "--limit", "1001"},
		"--since":              {"--since", "last christmas"},
		"the word CET":         {"--since", "yesterday", "10:00", "CET"},
		"takes one key":        {"/a", "/b", "--since", "1h"},
	} {
		harness.Run(t, harness.Chorad(t), append([]string{"history"}, args...)...).Expect(t, 128, pattern)
	}
}

func TestUndoAdviceIsHarmless(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	client := connect(t, s)
	do := func(ops ...clientv3.Op) {
		t.Helper()
		for _, op := range ops {
			_, err := client.Do(ctx(t), op)
			harness.Must(t, err)
		}
	}
	do(clientv3.OpPut("/q/job", "v"), clientv3.OpPut("/q/job2", "v"),
		clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete("/q/job"), clientv3.OpPut("/q/job.done", "")}, nil))
	do(clientv3.OpDelete("/q/job2"))
	runUndo(t, history(t, s, "/q/job").Undo)
	s.Etcdctl("get", "--prefix", "/q/", "--keys-only").Expect(t, 0, `^/q/job\s+/q/job.done\s+$`)

	lease, err := client.Grant(ctx(t), 600)
	harness.Must(t, err)
	do(clientv3.OpPut("/app/config", "v"), clientv3.OpDelete("/app/", clientv3.WithPrefix()),
		clientv3.OpPut("/app/host", "old"), clientv3.OpDelete("/app/host"),
		clientv3.OpPut("/app/host", "new", clientv3.WithLease(lease.ID)))
	_, err = client.Revoke(ctx(t), lease.ID)
	harness.Must(t, err)
	do(clientv3.OpPut("/app/lock/694d8a1b2c3d4e05", ""), clientv3.OpDelete("/app/lock/694d8a1b2c3d4e05"))
	harness.RequireText(t, history(t, s, "--prefix", "/app/").Undo, "--prefix /app/config ")
	runHistory(t, s, "/app/config").Expect(t, 0, `not shown. Its request was key:"/app/" range_end:"/app0"`)
	runHistory(t, s, "--prefix", "/app/").Expect(t, 0, `Revision \d+ looks like the release of a lock`)

	// Neither a time nor a short ID is a lease ID, and a range delete releases no lock.
	for _, name := range []string{"/at/1798761600000000", "/at/4c01db0b339c"} {
		do(clientv3.OpPut(name, ""), clientv3.OpDelete(name))
		harness.RequireText(t, history(t, s, "--prefix", "/at/").Undo, name)
	}
	do(clientv3.OpPut("/at/694d8a1b2c3d4e05", ""), clientv3.OpDelete("/at/", clientv3.WithPrefix()))
	harness.RequireText(t, history(t, s, "--prefix", "/at/").Undo, "/at/694d8a1b2c3d4e05")

	// A search that merely ends with a delete offers no command.
	do(clientv3.OpPut("/app/jobs/1", ""), clientv3.OpDelete("/app/jobs/1"))
	for _, args := range [][]string{{"--since", "1m"}, {"--prefix", ""}, {"--prefix", "/"}, {"--prefix", "/app/"}} {
		if out := runHistory(t, s, args...).Expect(t, 0, "To undo a delete"); strings.Contains(out, "chorad undo") {
			t.Errorf("%q offers a command:\n%s", args, out)
		}
	}
	harness.RequireText(t, history(t, s, "--prefix", "/app/jobs/").Undo, "--prefix /app/jobs/1 ")

	// Reverting the put that has created a key would delete the key.
	do(clientv3.OpPut("/app/jobs/1", "first"))
	if r := history(t, s, "/app/jobs/1"); r.UndoOverwrite != "" {
		t.Errorf("a creation is offered: %s", r.UndoOverwrite)
	}
	do(clientv3.OpPut("/app/jobs/1", "second"))
	runUndo(t, history(t, s, "/app/jobs/1", "--limit", "1").UndoOverwrite)
	s.Etcdctl("get", "/app/jobs/1", "--print-value-only").Expect(t, 0, "^first\n$")

	// The undo of this transaction would delete a key that the list does not show.
	do(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("/app/jobs/1", "third"), clientv3.OpPut("/app/jobs/10", "")}, nil))
	runHistory(t, s, "/app/jobs/1").Expect(t, 0, `read it before you add --yes.\nchorad undo .* --until-revision \d+\n$`)
}

func TestPagingPassesRequestsWithoutARevision(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	s.Etcdctl("put", "/a", "").Expect(t, 0, "")
	for range 3 {
		s.Etcdctl("del", "/none").Expect(t, 0, "")
	}
	r := awaitHistory(t, s, []string{"Put ok put:/a", "DeleteRange unchanged", "DeleteRange unchanged"},
		"--since", "1h", "--limit", "2")
	awaitHistory(t, s, []string{"Put ok put:/a"}, "--since", "1h", "--limit", "2", "--until-revision", fmt.Sprint(r.Next))
	awaitHistory(t, s, nil, "--user", "member:m1:1bdb")
	runHistory(t, s, "/a", "--user", "root").Expect(t, 0, "No change by the user root was found")
	runHistory(t, s, "/a", "--by", "root:planted-secret").Expect(t, 0, `No change by the user root:\.\.\. was found`)
}
