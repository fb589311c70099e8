package standing

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"chorad.tests/api/harness"
)

func defaultWAL(s *harness.Server) string { return filepath.Join(s.DataDir, "member/wal") }

// transferSegments runs mv or cp on the *.wal files, which are all that etcd needs. It returns
// their new directory.
func transferSegments(t *testing.T, command, from string) string {
	t.Helper()
	to := harness.TempDir(t)
	segments, err := filepath.Glob(filepath.Join(from, "*.wal"))
	harness.Must(t, err)
	harness.Run(t, command, append(segments, to)...).Expect(t, 0, "")
	return to
}

// In a cluster of two, each write shows that the moved member takes part.
func TestMovedWALSegmentsKeepTheMember(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "")
	s := cluster.Members[0]
	put(t, s, "before")
	wal := defaultWAL(s)
	for _, move := range []string{"first move", "second move"} {
		s.Shutdown(t)
		old := wal
		wal = transferSegments(t, "mv", old)
		harness.Must(t, os.RemoveAll(old))
		s.SetArgs("--wal-dir", wal)
		harness.Must(t, s.Run())
		put(t, s, move)
		requireKey(t, s, "before")
	}
}

// Each case leaves one of the two identity files.
func TestMovedWALSegmentsWithLostStore(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string][]string{
		"directory": {"member/kv"},
		"file":      {"member/kv/data.mdb", "member/wal"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := harness.StartCluster(t, harness.Options{}, "", "", "")
			s := cluster.Members[0]
			put(t, s, "before")
			s.Shutdown(t)
			s.SetArgs("--wal-dir", transferSegments(t, "mv", defaultWAL(s)))
			for _, path := range lost {
				harness.Must(t, os.RemoveAll(filepath.Join(s.DataDir, path)))
			}
			harness.Must(t, s.Run())
			requireKey(t, s, "before")
		})
	}
}

func TestOutdatedWALSegmentsGetNoIdentity(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Shutdown(t)
	outdated := transferSegments(t, "cp", defaultWAL(s))
	harness.Must(t, s.Run())
	put(t, s, "later")
	s.Shutdown(t)

	harness.Run(t, s.Binary, append(s.Flags(), "--wal-dir", outdated)...).Expect(t, 1, "has lost entries")
	if _, err := os.Stat(filepath.Join(outdated, "identity")); !os.IsNotExist(err) {
		t.Fatalf("the outdated WAL has an identity file: %v", err)
	}
	harness.Must(t, s.Run())
	requireKey(t, s, "later")
}

func TestWALSegmentsOfAnotherMemberAreRefused(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", "", "")
	s, other := cluster.Members[0], cluster.Members[1]
	s.Shutdown(t)
	put(t, other, "later")
	other.Shutdown(t)

	wrong := transferSegments(t, "cp", defaultWAL(other))
	harness.Run(t, s.Binary, append(s.Flags(), "--wal-dir", wrong)...).Expect(t, 1, "identity is missing")
	harness.Must(t, s.Run())
	requireKey(t, s, "later")
}

func historyIn(t *testing.T, dir string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "identity"))
	harness.Must(t, err)
	return regexp.MustCompile(` history=\w+`).FindString(string(text))
}

// The first move leaves an identity file behind, which --force-new-cluster makes outdated.
func TestWALSegmentsThatReturnKeepTheNewerIdentity(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	s.Shutdown(t)
	wal := transferSegments(t, "mv", defaultWAL(s))
	s.SetArgs("--wal-dir", wal, "--force-new-cluster")
	harness.Must(t, s.Run())
	s.Shutdown(t)
	want := historyIn(t, wal)
	harness.Run(t, "sh", "-c", `mv "$0"/*.wal "$1"`, wal, defaultWAL(s)).Expect(t, 0, "")

	harness.Run(t, s.Binary, "recover", "inspect", "--data-dir", s.DataDir).Expect(t, 0, want)
	exported := filepath.Join(harness.TempDir(t), "etcd")
	harness.Run(t, s.Binary, "export", "--data-dir", s.DataDir, "--to", exported).Expect(t, 0, "")
	s.SetArgs()
	harness.Must(t, s.Run())
	for _, dir := range []string{defaultWAL(s), filepath.Join(exported, "member/wal")} {
		if got := historyIn(t, dir); got != want {
			t.Errorf("the identity in %s has%s, want%s", dir, got, want)
		}
	}
}

func TestRestoredWALSegmentsRefuseTheOldIdentity(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]string{"chorad": harness.Chorad(t), "etcdutl": harness.Tool(t, "etcdutl")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wal := harness.TempDir(t)
			s := harness.StartCluster(t, harness.Options{Args: []string{"--wal-dir", wal}}, "").Members[0]
			harness.Await(t, "the history ID", func() bool { return historyIn(t, wal) != " history=0" })
			s.Shutdown(t)
			harness.Must(t, os.RemoveAll(s.DataDir))
			restore(t, program, saveSnapshot(t), s)
			harness.Run(t, "sh", "-c", `rm "$1"/*.wal && mv "$0"/*.wal "$1"`, defaultWAL(s), wal).Expect(t, 0, "")

			if s.Run() == nil {
				t.Fatal("the member has started with the old identity")
			}
			s.AwaitLog(t, "identity is from before the restore")
			harness.Must(t, os.Remove(filepath.Join(wal, "identity")))
			harness.Must(t, s.Run())
			requireKey(t, s, "saved")
		})
	}
}

// The origin of a restored backup is a hash, which startup cannot compute again.
func TestRestoredWALSegmentsKeepTheOrigin(t *testing.T) {
	t.Parallel()
	url := "file://" + harness.TempDir(t)
	source := harness.Start(t, harness.Options{Args: []string{"--backup-url", url}})
	put(t, source, "saved")
	harness.Run(t, source.Binary, "backup", "now", "--endpoints", source.Endpoint).Expect(t, 0, "")
	source.Shutdown(t)

	cluster := harness.NewCluster(t, harness.Options{}, "", "")
	for _, s := range cluster.Members {
		harness.Run(t, s.Binary, "backup", "restore", "--backup-url", url, "--name", s.Name, "--data-dir", s.DataDir,
			"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL).Expect(t, 0, "")
	}
	s := cluster.Members[0]
	s.SetArgs("--wal-dir", transferSegments(t, "mv", defaultWAL(s)))
	harness.Must(t, os.RemoveAll(defaultWAL(s)))
	harness.Must(t, cluster.Run())
	requireKey(t, s, "saved")
}
