package salvage

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func in(s *harness.Server, path string) string { return filepath.Join(s.DataDir, path) }

func replace(t *testing.T, path, with string) {
	t.Helper()
	harness.Must(t, os.RemoveAll(path))
	harness.Run(t, "cp", "-a", with, path).Expect(t, 0, "")
}

// writeAndStop starts a member, adds the keys of fill, and shuts it down.
func writeAndStop(t *testing.T, s *harness.Server, first, end int) {
	t.Helper()
	s.Restart(t)
	fill(t, s, first, end, 10)
	s.Shutdown(t)
}

// snapshotOf returns the snapshot of a cluster with that many keys.
func snapshotOf(t *testing.T, keys int) string {
	t.Helper()
	s, file := harness.Start(t, harness.Options{}), filepath.Join(harness.TempDir(t), "snapshot.db")
	fill(t, s, 0, keys, 10)
	s.Etcdctl("snapshot", "save", file).Expect(t, 0, "")
	s.Kill()
	return file
}

// requireNoPair checks that no reader takes the member's store and WAL for a pair.
func requireNoPair(t *testing.T, s *harness.Server, reason string) {
	t.Helper()
	chorad(t, "check", "--data-dir", s.DataDir).Expect(t, 3, reason)
	chorad(t, "recover", "inspect", "--data-dir", s.DataDir).Expect(t, 3, reason)
	chorad(t, "recover", "apply", "--confirm", "--data-dir", s.DataDir).Expect(t, 1, reason)
	chorad(t, "export", "--data-dir", s.DataDir, "--to", harness.TempDir(t)).Expect(t, 1, reason+"|missing or empty")
	if doctor := chorad(t, "doctor", "--data-dir", s.DataDir); !regexp.MustCompile("CRITICAL.*data").MatchString(doctor.Stdout) {
		t.Fatalf("the doctor reports no damage:\n%s%s", doctor.Stdout, doctor.Stderr)
	}
	requireNoStart(t, s, "")
}

func requireNoFile(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Fatalf("%s exists: %v", path, err)
	}
}

// emptyDatabase returns what earlier releases leave in the place of a lost database.
func emptyDatabase(t *testing.T) string {
	t.Helper()
	s := harness.New(t, harness.Options{Args: []string{"--auto-rejoin"}})
	s.Cluster, s.Existing = s.Cluster+",absent="+harness.New(t, harness.Options{}).PeerURL, true
	harness.Must(t, s.Launch())
	s.AwaitLog(t, "no other member is reachable")
	s.Kill()
	return in(s, database)
}

func TestLostDatabaseAfterDataOutsideTheWAL(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T, *harness.Server){
		"restore": func(t *testing.T, s *harness.Server) { restore(t, snapshotOf(t, 5), s).Expect(t, 0, "") },
		"restore-by-etcd": func(t *testing.T, s *harness.Server) {
			harness.Run(t, harness.Tool(t, "etcdutl"), "snapshot", "restore", snapshotOf(t, 5), "--data-dir", s.DataDir,
				"--name", s.Name, "--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
		},
		"recovery": func(t *testing.T, s *harness.Server) {
			writeAndStop(t, s, 0, 5)
			chorad(t, "recover", "apply", "--confirm", "--bump-revision=1000", "--data-dir", s.DataDir).Expect(t, 0, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const reason = "before (the restore|what may be a recovery) at entry"
			s, to := harness.New(t, harness.Options{Args: []string{"--snapshot-count=20"}}), harness.New(t, harness.Options{})
			prepare(t, s)
			writeAndStop(t, s, 5, 50)
			// The member could import etcd's database again.
			harness.Must(t, os.RemoveAll(in(s, "member/snap")))
			harness.Must(t, os.RemoveAll(in(s, "member/imported")))
			harness.Must(t, os.Remove(in(s, database)))

			requireNoPair(t, s, reason)
			chorad(t, "defrag", "--data-dir", s.DataDir).Expect(t, 1, "missing or empty")
			chorad(t, "hashkv", s.DataDir).Expect(t, 1, "")
			restore(t, s.DataDir, to).Expect(t, 1, "holds no data.*"+reason)
			requireNoFile(t, in(s, database))

			harness.Must(t, os.RemoveAll(in(s, "member/kv")))
			requireNoStart(t, s, "does not continue")
			requireNoFile(t, in(s, "member/kv"))
			restore(t, s.DataDir, to).Expect(t, 1, reason)

			replace(t, in(s, "member/kv"), filepath.Dir(emptyDatabase(t)))
			requireNoPair(t, s, reason)
			chorad(t, "hashkv", s.DataDir).Expect(t, 1, "holds no data")
			restore(t, s.DataDir, to).Expect(t, 1, reason)

			t.Log("the same with a damaged WAL")
			harness.Must(t, overwrite(firstSegment(in(s, "member/wal")), "key40"))
			restore(t, s.DataDir, to).Expect(t, 1, reason)
		})
	}
}

// Periodic snapshot records and --force-new-cluster leave all data in the entries.
func TestLostDatabaseWithCompleteWAL(t *testing.T) {
	t.Parallel()
	for _, flags := range [][2][]string{
		{{"--snapshot-count=1"}, {"--snapshot-count=1"}},
		{nil, {"--snapshot-count=25", "--force-new-cluster"}},
	} {
		s := harness.New(t, harness.Options{})
		writeAndStop(t, s, 0, 5)
		s.SetArgs(flags[0]...)
		writeAndStop(t, s, 5, 10)
		s.SetArgs(flags[1]...)
		writeAndStop(t, s, 10, 30)
		s.SetArgs()
		harness.Must(t, os.Remove(in(s, database)))
		requireNoStart(t, s, "does not continue")
		requireRestored(t, s.DataDir, 30, "The WAL has no later entries")
	}
}

func TestDatabaseFromBeforeARecovery(t *testing.T) {
	t.Parallel()
	s := harness.New(t, harness.Options{})
	writeAndStop(t, s, 0, 5)
	old := save(t, read(t, in(s, database)))
	chorad(t, "recover", "apply", "--confirm", "--bump-revision=1000", "--data-dir", s.DataDir).Expect(t, 0, "")
	writeAndStop(t, s, 5, 10)
	harness.Must(t, os.WriteFile(in(s, database), read(t, old), 0o600))

	requireNoPair(t, s, "before what may be a recovery")
	restore(t, s.DataDir, harness.New(t, harness.Options{})).Expect(t, 1, "out of date.*pass data.mdb itself")
	requireRestored(t, in(s, database), 5, "Missing")
}

// The same flags give the restored member the IDs of the old one, and both WALs begin alike.
func TestRestoredDatabaseBesideAnOldWAL(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"member/kv", database} {
		for _, origin := range []string{"founded", "restored"} {
			t.Run(filepath.Base(part)+"-"+origin, func(t *testing.T) {
				t.Parallel()
				s := harness.New(t, harness.Options{})
				if origin == "restored" {
					restore(t, snapshotOf(t, 2), s).Expect(t, 0, "")
				}
				writeAndStop(t, s, 100, 110)
				other := filepath.Join(harness.TempDir(t), "other")
				restore(t, snapshotOf(t, 5), s, "--data-dir", other).Expect(t, 0, "")
				replace(t, in(s, part), filepath.Join(other, part))

				requireNoPair(t, s, "does not hold the WAL of that restore")
				requireRestored(t, s.DataDir, 5, "does not hold the WAL of that restore")
			})
		}
	}
}

func TestDatabaseOfAnotherCluster(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"member/kv", database} {
		t.Run(filepath.Base(part), func(t *testing.T) {
			t.Parallel()
			s, other := harness.New(t, harness.Options{}), harness.New(t, harness.Options{})
			if part == "member/kv" {
				// The same IDs, so that only the identity files differ.
				writeAndStop(t, s, 0, 5)
				harness.Must(t, os.Rename(s.DataDir, other.DataDir))
			} else {
				writeAndStop(t, other, 0, 5)
			}
			writeAndStop(t, s, 100, 120)
			replace(t, in(s, part), in(other, part))

			requireNoPair(t, s, "belongs to another database")
			requireRestored(t, s.DataDir, 5, "belongs to another database")
		})
	}
}

// The entries before a snapshot from the leader would give the data of long ago.
func TestLostDatabaseAfterAReceivedSnapshot(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--snapshot-count=10", "--snapshot-catchup-entries=5"}}, "", "", "")
	writer, lagging := cluster.Members[0], cluster.Members[2]
	fill(t, writer, 0, 3, 10)
	requireKeys(t, lagging, 3, 4)
	lagging.Shutdown(t)
	harness.Await(t, "a leader", func() bool { return writer.Etcdctl("endpoint", "health").Code == 0 })
	fill(t, writer, 3, 60, 10)
	// A restart drops the entries that a member keeps in memory.
	for _, m := range cluster.Others(lagging) {
		m.Shutdown(t)
	}
	harness.Must(t, cluster.Run())
	requireKeys(t, lagging, 60, 61)
	lagging.Shutdown(t)
	harness.Must(t, os.Remove(in(lagging, database)))
	restore(t, lagging.DataDir, harness.New(t, harness.Options{})).Expect(t, 1, "holds no data")
}

// etcd's tools can change its database without an entry, so its WAL alone does not rebuild it.
func TestLostDatabaseAfterAnImport(t *testing.T) {
	t.Parallel()
	s := harness.New(t, harness.Options{Binary: harness.Tool(t, "etcd")})
	writeAndStop(t, s, 0, 5)
	s.SetBinary(harness.Chorad(t))
	writeAndStop(t, s, 5, 10)
	harness.Must(t, os.Remove(in(s, database)))
	restore(t, s.DataDir, harness.New(t, harness.Options{})).Expect(t, 1, "start the member, which imports")
	s.Restart(t)
	requireKeys(t, s, 10, 11)
	if imports := strings.Count(s.Log(), "imported the etcd database"); imports != 2 {
		t.Fatalf("want 2 imports, got %d", imports)
	}
}

// Both restores have the same member IDs and, unless the first increases it, the same revision.
func TestRestoredDatabaseBesideTheWALOfAnotherRestore(t *testing.T) {
	t.Parallel()
	source, own := harness.New(t, harness.Options{}), filepath.Join(harness.TempDir(t), "own.db")
	source.Restart(t)
	fill(t, source, 50, 55, 10)
	source.Etcdctl("snapshot", "save", own).Expect(t, 0, "")
	source.Shutdown(t)
	foreign := snapshotOf(t, 5)
	for _, from := range []string{own, source.DataDir} {
		for _, part := range []string{"member/kv", database} {
			s, other := harness.New(t, harness.Options{}), filepath.Join(harness.TempDir(t), "other")
			restore(t, from, s).Expect(t, 0, "")
			fresh := save(t, read(t, in(s, database)))
			writeAndStop(t, s, 100, 110)

			// The restore's own database is rebuilt from the WAL.
			harness.Must(t, os.WriteFile(in(s, database), read(t, fresh), 0o600))
			chorad(t, "check", "--data-dir", s.DataDir).Expect(t, 0, "")

			restore(t, foreign, s, "--data-dir", other).Expect(t, 0, "")
			replace(t, in(s, part), filepath.Join(other, part))
			requireNoPair(t, s, "does not hold the WAL of that restore")
			requireRestored(t, s.DataDir, 5, "does not hold the WAL of that restore")
		}
	}
}

// The newest key is deleted, so the restore records no checksum, like release 0.4.0.
func TestRestoredSnapshotBesideTheWALOfARestoredDirectory(t *testing.T) {
	t.Parallel()
	source, s := harness.Start(t, harness.Options{}), harness.New(t, harness.Options{})
	fill(t, source, 50, 55, 10)
	source.Etcdctl("put", "gone", "value").Expect(t, 0, "OK")
	source.Etcdctl("del", "gone").Expect(t, 0, "1")
	source.Shutdown(t)
	restore(t, source.DataDir, s).Expect(t, 0, "")
	writeAndStop(t, s, 100, 110)
	other := filepath.Join(harness.TempDir(t), "other")
	restore(t, snapshotOf(t, 5), s, "--data-dir", other).Expect(t, 0, "")
	replace(t, in(s, "member/kv"), filepath.Join(other, "member/kv"))
	requireNoPair(t, s, "does not hold the WAL of that restore")
}

// A restart right after a periodic snapshot record leaves the same records as a recovery.
func TestOlderDatabaseOfAForcedMember(t *testing.T) {
	t.Parallel()
	s := harness.New(t, harness.Options{})
	writeAndStop(t, s, 0, 5)
	s.SetArgs("--force-new-cluster")
	writeAndStop(t, s, 5, 10)
	old := read(t, in(s, database))
	s.SetArgs("--snapshot-count=1")
	for first := 10; first < 25; first += 5 {
		writeAndStop(t, s, first, first+5)
	}
	harness.Must(t, os.WriteFile(in(s, database), old, 0o600))
	requireRestored(t, s.DataDir, 25, "The WAL has no later entries")
}
