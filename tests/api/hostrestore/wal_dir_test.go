package hostrestore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// crashedHost returns a stopped host whose last write is only in its separate WAL directory, and an earlier snapshot.
// The directory older-wal has a copy of the WAL from before that write.
func crashedHost(t *testing.T) (h *host, snapshot string) {
	h = harness.NewManagedHost(t, "m1")
	h.Run("init", "--name", "m1", "--wal-dir", filepath.Join(h.Dir, "wal"))
	h.FinishSetup()
	snapshot = saveSnapshot(h)
	harness.ShutdownManaged(h)

	store, older := filepath.Join(h.Dir, "data/member/kv"), filepath.Join(h.Dir, "older")
	harness.Run(t, "cp", "-a", store, older).Expect(t, 0, "")
	harness.Run(t, "cp", "-a", filepath.Join(h.Dir, "wal"), filepath.Join(h.Dir, "older-wal")).Expect(t, 0, "")
	h.Restart()
	put(h, "only-in-wal")
	harness.ShutdownManaged(h)
	harness.Must(t, os.RemoveAll(store))
	harness.Must(t, os.Rename(older, store))
	return h, snapshot
}

func TestRestoreFromOwnDataReadsItsWALDirectory(t *testing.T) {
	t.Parallel()
	h, _ := crashedHost(t)
	// Moving the WAL to its own disk can leave this directory behind.
	harness.Must(t, os.Mkdir(filepath.Join(h.Dir, "data/member/wal"), 0o700))
	restore(h, "--from", filepath.Join(h.Dir, "data"), "--skip-hash-check")
	requireOldCopies(h, "data/before-restore-*/member/wal/*.wal", 1)
	harness.RequireManaged(t, "only-in-wal", h)
}

// An operator who moves the WAL by copying it leaves an outdated one in member/wal.
func TestRestoreFromOwnStoreIgnoresAnOutdatedWAL(t *testing.T) {
	t.Parallel()
	h, _ := crashedHost(t)
	harness.Must(t, os.Rename(filepath.Join(h.Dir, "older-wal"), filepath.Join(h.Dir, "data/member/wal")))
	restore(h, "--from", filepath.Join(h.Dir, "data/member/kv"), "--skip-hash-check")
	harness.RequireManaged(t, "only-in-wal", h)
}

// The old data and the old WAL are moved aside in different directories. A link that the operator
// has made would then lead to the new cluster's WAL, or nowhere.
func TestReturnToOldDataWithWALDirectory(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"absolute", "relative"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			h, snapshot := crashedHost(t)
			target := map[string]string{"absolute": filepath.Join(h.Dir, "wal"), "relative": "../../wal"}[kind]
			harness.Must(t, os.Symlink(target, filepath.Join(h.Dir, "data/member/wal")))
			harness.RequireText(t, h.Run("restore", "--from", snapshot), "To return to it")
			old, err := filepath.Glob(filepath.Join(h.Dir, "data/before-restore-*"))
			harness.Must(t, err)
			restore(h, "--from", old[0], "--skip-hash-check")
			harness.RequireManaged(t, "only-in-wal", h)
		})
	}
}

// The host's WAL directory has the new cluster's WAL, and member/wal leads to the old one.
func TestRestoreFromOldDataThatWasMovedBack(t *testing.T) {
	t.Parallel()
	h, snapshot := crashedHost(t)
	h.Run("restore", "--from", snapshot)
	old, err := filepath.Glob(filepath.Join(h.Dir, "data/before-restore-*/member"))
	harness.Must(t, err)
	member := filepath.Join(h.Dir, "data/member")
	harness.Must(t, os.RemoveAll(member))
	harness.Must(t, os.Rename(old[0], member))
	restore(h, "--from", filepath.Join(h.Dir, "data"), "--skip-hash-check")
	harness.RequireManaged(t, "only-in-wal", h)
}

func TestRestoreWithWALInsideTheData(t *testing.T) {
	t.Parallel()
	h := harness.NewManagedHost(t, "m1")
	h.Run("init", "--name", "m1", "--wal-dir", h.Dir+"/data/member/wal/")
	h.FinishSetup()
	put(h, "kept")
	snapshot := saveSnapshot(h)
	harness.ShutdownManaged(h)

	settings := filepath.Join(h.Dir, "chorad.env")
	text, err := os.ReadFile(settings)
	harness.Must(t, err)
	setWALDir := func(path string) {
		harness.WriteFile(t, settings, strings.Replace(string(text), "data/member/wal/", path, 1), 0o600)
	}
	for _, path := range []string{"data/member/other", "data/member", "data/./member"} {
		setWALDir(path)
		h.Fails("which a restore replaces", "restore", "--from", snapshot)
	}
	requireOldCopies(h, oldStores, 0)
	for _, path := range []string{"data//member/wal", "data/member/wal/"} {
		setWALDir(path)
		h.Run("restore", "--from", snapshot)
	}
	h.FinishSetup()
	harness.RequireManaged(t, "kept", h)
}
