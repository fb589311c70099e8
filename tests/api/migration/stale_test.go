package migration

// etcd's database in a directory that chorad has taken over.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const (
	renamed = "renamed etcd's database"
	foreign = "is not a database that chorad has imported.*chorad snapshot restore"
)

func database(s *harness.Server) string { return filepath.Join(s.DataDir, "member/snap/db") }

// takeOver returns a running member with 10 keys from etcd and 10 from chorad.
func takeOver(t *testing.T) *harness.Server {
	t.Helper()
	s := harness.Start(t, etcdOptions(t))
	fill(t, s, 0, 10, 1, 10)
	switchTo(t, s, harness.Chorad(t))
	fill(t, s, 10, 20, 1, 10)
	return s
}

// outgrow writes keys up to the 60th, and waits for the rename.
func outgrow(t *testing.T, s *harness.Server) {
	t.Helper()
	s.AddArgs("--snapshot-count=10")
	switchTo(t, s, harness.Chorad(t))
	fill(t, s, 20, 60, 1, 10)
	s.AwaitLog(t, renamed)
	if exists(database(s)) || !exists(database(s)+".stale") {
		t.Fatal("the database is not renamed")
	}
}

func requireCommandsRefuse(t *testing.T, path string) {
	t.Helper()
	link := filepath.Join(harness.TempDir(t), "link")
	harness.Must(t, os.Symlink(path, link))
	for _, args := range [][]string{{"hashkv", path}, {"snapshot", "status", link},
		{"snapshot", "restore", path, "--skip-hash-check", "--data-dir", link + ".new"}} {
		harness.Run(t, harness.Chorad(t), args...).Expect(t, 1, "out of date.*etcdctl snapshot save")
	}
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(to+".part", data, 0o600))
	harness.Must(t, os.Rename(to+".part", to))
}

func TestStaleDatabaseIsRefusedAndRenamed(t *testing.T) {
	t.Parallel()
	s := takeOver(t)
	s.AwaitLog(t, "a copy of it is not a backup")
	requireCommandsRefuse(t, database(s))
	s.Shutdown(t)
	requireCommandsRefuse(t, database(s))

	// After a return to etcd, its database is the current one again.
	switchTo(t, s, harness.Tool(t, "etcd"))
	requireKeys(t, s, 20)
	s.Shutdown(t)
	harness.Run(t, harness.Chorad(t), "snapshot", "status", database(s)).Expect(t, 0, ", 20, ")

	outgrow(t, s)
	s.Shutdown(t)
	requireCommandsRefuse(t, database(s)+".stale")
	harness.Run(t, harness.Tool(t, "etcdutl"), "defrag", "--data-dir", s.DataDir).Expect(t, 1, "")
	s.SetBinary(harness.Tool(t, "etcd"))
	if s.Run() == nil {
		t.Fatal("etcd starts without its database")
	}
	// etcd has left an empty database.
	switchTo(t, s, harness.Chorad(t))
	requireKeys(t, s, 60)
	if exists(database(s)) {
		t.Fatal("the empty database remains")
	}
}

// A quiet cluster can take months to write a snapshot record.
func TestDatabaseIsHiddenAfterAMinute(t *testing.T) {
	t.Parallel()
	s := takeOver(t)
	hidden := database(s) + ".frozen"
	if !harness.Eventually(time.Minute+harness.Patience(), func() bool {
		time.Sleep(time.Second)
		return exists(hidden)
	}) || exists(database(s)) {
		t.Fatal(s.LogTail(20))
	}
	requireCommandsRefuse(t, hidden)
	switchTo(t, s, harness.Chorad(t))
	s.Shutdown(t)
	harness.Must(t, os.Rename(hidden, database(s)))
	switchTo(t, s, harness.Tool(t, "etcd"))
	requireKeys(t, s, 20)
}

func TestHiddenDatabaseRebuildsAndIsRetired(t *testing.T) {
	t.Parallel()
	s := takeOver(t)
	hidden := database(s) + ".frozen"
	s.Shutdown(t)
	harness.Must(t, os.Rename(database(s), hidden))
	harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member/kv")))
	s.Restart(t)
	requireKeys(t, s, 20)

	// etcd rebuilds its database from the WAL, beside the hidden one.
	s.Shutdown(t)
	harness.Must(t, os.Rename(database(s), hidden))
	switchTo(t, s, harness.Tool(t, "etcd"))
	s.SetArgs("--snapshot-count=100")
	switchTo(t, s, harness.Chorad(t))
	if exists(hidden) || !exists(database(s)+".stale") {
		t.Fatal("the older database has not become db.stale")
	}

	harness.Must(t, os.Rename(database(s), hidden))
	fill(t, s, 20, 140, 1, 10)
	harness.Await(t, "the second rename", func() bool { return exists(database(s) + ".stale.1") })
}

// An earlier release left the database in place, and wrote only README.chorad.
func TestEarlierImportIsRenamedAtStartup(t *testing.T) {
	t.Parallel()
	s := takeOver(t)
	readme, kept := filepath.Join(s.DataDir, "README.chorad"), filepath.Join(harness.TempDir(t), "readme")
	copyFile(t, readme, kept)
	outgrow(t, s)
	s.Shutdown(t)
	copyFile(t, kept, readme)
	harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member/imported")))
	harness.Must(t, os.Rename(database(s)+".stale", database(s)))
	s.SetArgs()
	s.Restart(t)
	if exists(database(s)) || strings.Count(s.Log(), renamed) != 2 {
		t.Fatal(s.LogTail(20))
	}
	requireKeys(t, s, 60)
}

func TestCopiedSnapshotStopsStartup(t *testing.T) {
	t.Parallel()
	s := takeOver(t)
	snapshot := save(t, s)
	s.Shutdown(t)
	kept := filepath.Join(harness.TempDir(t), "db")
	copyFile(t, database(s), kept)
	copyFile(t, snapshot, database(s))
	requireRefusal(t, s, foreign)

	copyFile(t, kept, database(s))
	outgrow(t, s)
	harness.Must(t, os.Remove(database(s)+".stale"))
	// The copy also survives the snapshot records of a running member.
	copyFile(t, snapshot, database(s))
	fill(t, s, 30, 60, 1, 10)
	s.Shutdown(t)
	requireRefusal(t, s, foreign)

	// A copy of etcd's database file has no checksum, but is older than the store.
	copyFile(t, kept, database(s))
	requireRefusal(t, s, foreign)

	// In a directory of an earlier release, it may be the imported one.
	harness.Must(t, os.Remove(filepath.Join(s.DataDir, "member/snap/README")))
	s.Restart(t)
	s.AwaitLog(t, "chorad uses only its own store")
	requireKeys(t, s, 60)
	if exists(database(s)) {
		t.Fatal("the database is not renamed")
	}
}

// etcd before 3.7 ignores chorad's snapshot records.
func TestOlderEtcdCanReturn(t *testing.T) {
	t.Parallel()
	etcd := harness.Tool(t, "etcd-3.5")
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--snapshot-count=10"}}, etcd, etcd)
	s := cluster.Members[1]
	fill(t, s, 0, 25, 1, 10)
	switchTo(t, s, harness.Chorad(t))
	fill(t, s, 25, 60, 1, 10)
	s.AwaitLog(t, "saved snapshot record")
	switchTo(t, s, harness.Chorad(t))
	switchTo(t, s, etcd)
	requireKeys(t, s, 60)
}

func TestEmptyDatabaseIsNotRestored(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	restore(t, harness.Chorad(t), save(t, s))
	s.Shutdown(t)
	harness.Must(t, os.MkdirAll(filepath.Dir(database(s)), 0o700))
	harness.Run(t, harness.Tool(t, "etcdctl-3.4"), "defrag", "--data-dir", s.DataDir).Expect(t, 0, "")
	backup := filepath.Join(harness.TempDir(t), "db")
	copyFile(t, database(s), backup)
	harness.Run(t, harness.Chorad(t), "snapshot", "restore", backup, "--skip-hash-check",
		"--data-dir", backup+".new").Expect(t, 1, "empty database")
}

func TestImportOnNFS(t *testing.T) {
	t.Parallel()
	library := filepath.Join(harness.TempDir(t), "nfs_lock.so")
	harness.Run(t, "cc", "-shared", "-fPIC", "-o", library, "testdata/nfs_lock.c").Expect(t, 0, "")
	s := harness.Start(t, etcdOptions(t))
	fill(t, s, 0, 10, 10, 10)
	env := []string{"LD_PRELOAD=" + library, "ASAN_OPTIONS=verify_asan_link_order=0"}
	requireRefusal(t, harness.New(t, harness.Options{DataDir: s.DataDir, Env: env}), "stop etcd first")
	s.SetEnv(env...)
	switchTo(t, s, harness.Chorad(t))
	requireKeys(t, s, 10)
}
