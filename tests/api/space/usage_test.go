package space

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

func TestUsage(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	client := connect(t, s)
	for i := range 20 {
		mustPut(t, client, fmt.Sprint("/app/jobs/", i), 100_000)
		mustPut(t, client, fmt.Sprint("/app/config/", i%4), 1000)
	}
	_, err := client.Delete(ctx(t), "/app/jobs/", clientv3.WithPrefix())
	harness.Must(t, err)
	mustPut(t, client, "session:1:a", 100)
	revision := mustPut(t, client, "/\x1b[2J/key", 10)

	// A record has its key and value, and at most 32 more bytes.
	requireRow := func(row usage, prefix string, keys, live, history, records int) {
		t.Helper()
		if row.Prefix != prefix || row.Keys != keys || row.Live < live || row.History < history ||
			row.Live+row.History > live+history+records*(len(prefix)+40) {
			t.Fatalf("got %+v for %s", row, prefix)
		}
	}
	all := measure(t, s)
	requireRow(all.Rows[0], "/app/", 4, 4000, 2_016_000, 60)
	if len(all.Rows) != 3 || all.Rows[2].Prefix64 != "LxtbMkov" {
		t.Fatalf("got %+v", all)
	}
	app := measure(t, s, "/app/")
	requireRow(app.Rows[0], "/app/jobs/", 0, 0, 2_000_000, 40)
	requireRow(app.Rows[1], "/app/config/", 4, 4000, 16_000, 20)
	if top := measure(t, s, "/app/", "--top", "1"); len(top.Rows) != 1 || top.Smaller.Rows != 1 ||
		top.Smaller.History != app.Rows[1].History || top.Outside.Keys != 2 {
		t.Fatalf("got %+v", top)
	}
	requireRow(measure(t, s, "session:", "--separator", ":").Rows[0], "session:1:", 1, 100, 0, 1)

	table := chorad(t, s, "space").Expect(t, 0, `(?s)KEYS  PREFIX\n +2.0 MB +4.1 kB +2.0 MB +4  /app/\n.*\(overhead\)\n.*\(database\)`)
	if strings.Contains(table, "\x1b") {
		t.Errorf("a key's escape sequence reaches the terminal: %q", table)
	}

	_, err = client.Compact(ctx(t), revision, clientv3.WithCompactPhysical())
	harness.Must(t, err)
	s.Restart(t)
	if app = measure(t, s, "/app/"); len(app.Rows) != 1 || app.Rows[0].History != 0 {
		t.Fatalf("after a compaction and a restart: %+v", app)
	}
}

func TestMistakes(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	chorad(t, s, "space", "/a", "/b").Expect(t, 128, "at most one argument")
	chorad(t, s, "space", "--top", "1001").Expect(t, 128, "at most 1000")
	chorad(t, s, "space", "limit", "/a").Expect(t, 128, "exactly two arguments")
	chorad(t, s, "space", "limit", "", "1MB").Expect(t, 128, "the prefix is empty")
	chorad(t, s, "space", "limit", "/a", "8G").Expect(t, 128, "Write 8GiB")
	chorad(t, s, "space", "limit", strings.Repeat("a", 500), "1MB").Expect(t, 1, "the prefix is too long")
	chorad(t, s, "space", "limit", "/a", "none").Expect(t, 0, "has no limit")
	if roles := s.Etcdctl("role", "list").Expect(t, 0, ""); roles != "" {
		t.Errorf("a mistake has left the roles %q", roles)
	}
	etcd := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd")})
	chorad(t, etcd, "space").Expect(t, 1, "every endpoint that responded is etcd")
}

func TestDoctorNamesWhatFillsTheDatabase(t *testing.T) {
	t.Parallel()
	const neverCompacted = "has never been compacted"
	s := harness.Start(t, harness.Options{Args: []string{"--quota-backend-bytes=8000000"}})
	client := connect(t, s)
	// Live keys alone are no reason for a compaction.
	for i := range 20 {
		mustPut(t, client, fmt.Sprint("/chora/config/", i), 40_000)
	}
	if out := chorad(t, s, "doctor").Expect(t, 3, ""); strings.Contains(out+s.Log(), neverCompacted) {
		t.Fatalf("a warning without any history:\n%s", out)
	}
	for range 30 {
		mustPut(t, client, "/chora/agents/faulty/state", 100_000)
	}
	chorad(t, s, "doctor").Expect(t, 3, "WARNING compaction: .*"+neverCompacted+
		`.*prefixes are /chora/agents/ \(3.0 MB\) and /chora/config/`)
	s.AwaitLog(t, neverCompacted)

	harness.Await(t, "NOSPACE", func() bool {
		_, err := put(t, client, "/chora/agents/faulty/state", 100_000)
		return err != nil
	})
	out := chorad(t, s, "doctor").Expect(t, 4, "NOSPACE .*The largest prefix is /chora/agents/faulty/state")
	if strings.Contains(out, neverCompacted) {
		t.Errorf("one cause has two findings:\n%s", out)
	}
	s.Etcdctl("del", "/chora/config/0").Expect(t, 0, "^1\n")
	chorad(t, s, "undo", "--prefix", "/chora/config/", "--to-revision", "21", "--yes").Expect(t, 1,
		`(?s)database space exceeded.*Do not compact yet.* Raise the quota`)
}

func TestLeasesFillTheDatabase(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--quota-backend-bytes=200000"}})
	client := connect(t, s)
	mustPut(t, client, "/innocent/config", 2000)
	harness.Await(t, "the NOSPACE alarm", func() bool {
		var granting sync.WaitGroup
		for range 500 {
			granting.Go(func() { _, _ = client.Grant(ctx(t), 3600) })
		}
		granting.Wait()
		return strings.Contains(s.Etcdctl("alarm", "list").Stdout, "NOSPACE")
	})
	leases := len(harness.Succeeds(client.Leases(ctx(t))).Leases)
	measure(t, s)
	chorad(t, s, "space").Expect(t, 0, fmt.Sprintf(`\d+ kB +\(%d leases\)\n`, leases))
	out := chorad(t, s, "doctor").Expect(t, 4, fmt.Sprintf("(?s)The %d leases take about.*Stop the client that grants", leases))
	if strings.Contains(out, "/innocent/") {
		t.Errorf("the doctor blames a prefix:\n%s", out)
	}
}
