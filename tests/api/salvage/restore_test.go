package salvage

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func overwrite(path string, text string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	copy(data[bytes.Index(data, []byte(text)):], "????")
	return os.WriteFile(path, data, 0o600)
}

func TestLostWAL(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(string) error{
		"overwritten": func(dir string) error { return overwrite(firstSegment(dir), "key10") },
		"truncated":   func(dir string) error { return os.Truncate(firstSegment(dir), 4096) },
		"emptied":     func(dir string) error { return os.Truncate(firstSegment(dir), 0) },
		"deleted":     os.RemoveAll,
		"separate":    os.RemoveAll,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := harness.New(t, harness.Options{})
			wal := filepath.Join(s.DataDir, "member/wal")
			if name == "separate" {
				wal = filepath.Join(harness.TempDir(t), "wal")
				s.AddArgs("--wal-dir", wal)
			}
			s.Restart(t)
			fill(t, s, 0, 30, 500)
			flush(t, s)
			s.Kill()
			harness.Must(t, damage(wal))
			requireNoStart(t, s, command)
			chorad(t, "check", "--data-dir", s.DataDir, "--wal-dir", wal).Expect(t, 3, command)
			requireRestored(t, s.DataDir, 30, "May be missing: later writes that were only in the WAL")
		})
	}
}

func TestSources(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 20, 5000)
	file := filepath.Join(s.DataDir, database)
	for _, source := range []string{s.DataDir, file} {
		restore(t, source, harness.New(t, harness.Options{})).Expect(t, 1, "in use.*etcdctl snapshot save")
	}
	s.Shutdown(t)
	hash := chorad(t, "hashkv", s.DataDir).Expect(t, 0, "")
	harness.Must(t, os.Remove(file+"-lock"))
	harness.Must(t, os.Remove(filepath.Join(s.DataDir, "member/kv/lock")))
	before := fingerprint(t, s.DataDir)

	requireRestored(t, s.DataDir, 20, "The WAL has no later entries")
	for _, source := range []string{s.DataDir + "/member", s.DataDir + "/member/kv/", file, save(t, read(t, file))} {
		to := harness.New(t, harness.Options{})
		chorad(t, "snapshot", "restore", source, "--data-dir", to.DataDir).Expect(t, 1, "add --skip-hash-check")
		restore(t, source, to).Expect(t, 0, "restored revision 21 ")
		chorad(t, "hashkv", to.DataDir).Expect(t, 0, hash)
		chorad(t, "hashkv", source).Expect(t, 0, hash)
		chorad(t, "snapshot", "status", source).Expect(t, 1, "chorad hashkv")
		chorad(t, "check", "--data-dir", source).Expect(t, 1, "chorad hashkv")
	}
	if fingerprint(t, s.DataDir) != before {
		t.Fatal("the source has changed")
	}

	etcd := harness.TempDir(t)
	harness.WriteFile(t, etcd+"/member/snap/db", "", 0o600)
	restore(t, etcd, harness.New(t, harness.Options{})).Expect(t, 1, "etcd data directory.*member/snap/db")
}

func TestEntriesAfterTheDatabase(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--snapshot-count=20"}})
	file, wal := filepath.Join(s.DataDir, database), filepath.Join(s.DataDir, "member/wal")
	fill(t, s, 0, 10, 100)
	s.Shutdown(t)
	old := read(t, file)
	s.Restart(t)
	fill(t, s, 10, 70, 100)
	s.Kill()
	harness.Must(t, os.WriteFile(file, old, 0o600))

	t.Log("the WAL has a snapshot record after the database, and an entry after its commit index")
	requireNoStart(t, s, command)
	requireRestored(t, s.DataDir, 70, "The WAL has no later entries")
	requireRestored(t, file, 10, `Missing: 6\d later entries.*restore from the data directory`)

	t.Log("the committed entries before the damage are kept")
	harness.Must(t, overwrite(firstSegment(wal), "key50"))
	restore(t, s.DataDir, harness.New(t, harness.Options{})).Expect(t, 0, "(?s)restored revision 5[01] .*checksum mismatch")

	t.Log("another cluster's WAL is not applied")
	other := harness.Start(t, harness.Options{})
	fill(t, other, 100, 130, 100)
	other.Shutdown(t)
	harness.Must(t, os.RemoveAll(wal))
	harness.Must(t, os.Rename(filepath.Join(other.DataDir, "member/wal"), wal))
	requireRestored(t, s.DataDir, 10, "belongs to another database")
}

func TestSeparateWAL(t *testing.T) {
	t.Parallel()
	wal := filepath.Join(harness.TempDir(t), "wal")
	s := harness.Start(t, harness.Options{Args: []string{"--wal-dir", wal, "--backend-batch-interval=1h"}})
	flush(t, s)
	fill(t, s, 0, 10, 100)
	s.Kill()
	to := harness.New(t, harness.Options{})
	restore(t, s.DataDir, to, "--wal-dir", wal).Expect(t, 1, "link it there as member/wal")
	restore(t, s.DataDir, to).Expect(t, 0, "(?s)restored revision 1 .*ln -s")
	harness.Must(t, os.Symlink(wal, filepath.Join(s.DataDir, "member/wal")))
	requireRestored(t, s.DataDir, 10, "The WAL has no later entries")
}

func TestLearnerAsSource(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "")
	voter, learner := cluster.Members[0], cluster.Join("")
	voter.Etcdctl("member", "add", learner.Name, "--learner", "--peer-urls", learner.PeerURL).Expect(t, 0, "")
	fill(t, voter, 0, 5, 100)
	harness.Must(t, learner.Launch())
	harness.Await(t, "the learner to catch up", func() bool {
		return strings.Contains(learner.Etcdctl("get", "key4", "--consistency=s").Stdout, "key4")
	})
	learner.Shutdown(t)
	voter.Shutdown(t)
	const others = "Other members may have later writes"
	restore(t, learner.DataDir, harness.New(t, harness.Options{})).Expect(t, 0, others)
	if out := restore(t, voter.DataDir, harness.New(t, harness.Options{})).Expect(t, 0, ""); strings.Contains(out, others) {
		t.Fatalf("the only voter has all writes: %s", out)
	}
}

func TestThreeMembersFromOneDatabase(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--bcrypt-cost=4"}})
	fill(t, s, 0, 10, 100)
	for _, request := range [][2]string{
		{"lease/grant", `{"ID":7,"TTL":3600}`},
		{"kv/put", `{"key":"bGVhc2Vk","lease":7}`},
		{"auth/user/add", `{"name":"alice","password":"secret"}`},
		{"auth/role/add", `{"name":"reader"}`},
		{"auth/user/grant", `{"user":"alice","role":"reader"}`},
		{"maintenance/alarm", `{"action":"ACTIVATE","memberID":1,"alarm":"NOSPACE"}`},
	} {
		call(t, s, request[0], request[1], &struct{}{})
	}
	s.Shutdown(t)
	source := save(t, read(t, filepath.Join(s.DataDir, database)))

	cluster := harness.NewCluster(t, harness.Options{}, "", "", "")
	for _, m := range cluster.Members {
		restore(t, source, m, "--bump-revision", "1000", "--mark-compacted").
			Expect(t, 0, "(?s)starts at revision 1012.*alarm is still active")
	}
	harness.Must(t, cluster.Run())
	first := cluster.Members[0]
	first.Etcdctl("alarm", "disarm").Expect(t, 0, "NOSPACE")
	first.Etcdctl("user", "get", "alice").Expect(t, 0, "reader")
	first.Etcdctl("lease", "timetolive", "7", "--keys").Expect(t, 0, "leased")
	first.Etcdctl("get", "key1", "--rev", "12").Expect(t, 1, "compacted")
	fill(t, first, 10, 11, 100)
	for _, m := range cluster.Members {
		requireKeys(t, m, 11, 1013)
	}
}

func TestDamagedDatabase(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	fill(t, s, 0, 20, 300)
	fill(t, s, 20, 23, 6000)
	s.Shutdown(t)
	hash := chorad(t, "hashkv", s.DataDir).Expect(t, 0, "")
	file := filepath.Join(s.DataDir, database)
	sound := read(t, file)
	to := harness.New(t, harness.Options{})

	random := rand.New(rand.NewPCG(harness.Seed(t), 0))
	for range harness.Size(30, 3000) {
		data := bytes.Clone(sound)
		at := 8192 + random.IntN(len(data)-8192)
		switch random.IntN(4) {
		case 0:
			data = data[:at]
		case 1:
			clear(data[at:])
		case 2:
			data[at&^4095+random.IntN(32)] ^= 1 << random.IntN(8)
		default:
			data[at] ^= 1 << random.IntN(8)
		}
		harness.Must(t, os.WriteFile(file, data, 0o600))
		if result := restore(t, file, to); result.Code == 0 {
			chorad(t, "hashkv", to.DataDir).Expect(t, 0, hash)
			harness.Must(t, os.RemoveAll(to.DataDir))
		} else {
			result.Expect(t, 1, "data.mdb: .*the database is damaged")
		}
	}

	t.Log("the empty store that startup creates in place of a lost one is no backup")
	harness.Must(t, os.Truncate(file, 0))
	restore(t, s.DataDir, to).Expect(t, 1, "is empty")
	harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, "member/wal")))
	chorad(t, "check", "--data-dir", s.DataDir).Expect(t, 3, "")
	restore(t, s.DataDir, to).Expect(t, 1, "holds no data")
}
