package layouts

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"chorad.tests/api/harness"
)

func stoppedMember(t *testing.T, args ...string) *harness.Server {
	s := harness.Start(t, harness.Options{Args: args})
	s.Etcdctl("put", "key", "kept").Expect(t, 0, "OK")
	s.Shutdown(t)
	return s
}

func requireRefusal(t *testing.T, s *harness.Server, text string) {
	t.Helper()
	harness.Must(t, s.Launch())
	harness.Await(t, "the exit", func() bool { return !s.Alive() })
	harness.RequireText(t, s.LogTail(1), text)
}

func TestDanglingLinkIsRefused(t *testing.T) {
	t.Parallel()
	for _, name := range []string{".", "member", "member/kv", "member/wal", "member/snap", "--wal-dir"} {
		t.Run(filepath.Base(name), func(t *testing.T) {
			t.Parallel()
			var args []string
			path := filepath.Join(harness.TempDir(t), "wal")
			if name == "--wal-dir" {
				args = []string{name, path + "/"}
			}
			s := stoppedMember(t, args...)
			if args == nil {
				path = filepath.Join(s.DataDir, name)
			}
			volume := filepath.Join(harness.TempDir(t), "volume")
			harness.Must(t, os.Rename(path, volume+".unmounted"))
			harness.Must(t, os.Symlink(volume, path))
			refusal := "is a link to " + volume + ", which does not exist"
			requireRefusal(t, s, refusal)
			harness.Run(t, s.Binary, slices.Concat([]string{"defrag", "--data-dir", s.DataDir}, args)...).Expect(t, 1, refusal)

			harness.Must(t, os.Rename(volume+".unmounted", volume))
			s.Restart(t)
			s.Etcdctl("get", "key").Expect(t, 0, "kept")
		})
	}
}

func TestUnusedWALLinkIsIgnored(t *testing.T) {
	t.Parallel()
	s := stoppedMember(t, "--wal-dir", filepath.Join(harness.TempDir(t), "wal"))
	harness.Must(t, os.Symlink("removed", filepath.Join(s.DataDir, "member/wal")))
	s.Restart(t)
	s.Etcdctl("get", "key").Expect(t, 0, "kept")
}

func TestRelocatedDatabaseFileIsRefused(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"link", "mount point"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s, disk := stoppedMember(t), harness.TempDir(t)
			store := filepath.Join(s.DataDir, "member/kv")
			harness.Must(t, os.Rename(store+"/data.mdb", disk+"/data.mdb"))
			if kind == "link" {
				harness.Must(t, os.Symlink(disk+"/data.mdb", store+"/data.mdb"))
			} else {
				mount(t, disk+"/data.mdb", harness.WriteFile(t, store+"/data.mdb", "", 0o600))
			}
			requireRefusal(t, s, "data.mdb is a "+kind)
			harness.Run(t, s.Binary, "defrag", "--data-dir", s.DataDir).Expect(t, 1, "data.mdb is a "+kind)
			harness.Run(t, s.Binary, "check", "--data-dir", s.DataDir).Expect(t, 0, "nothing is damaged")

			// This is the remedy in docs/reference/setup.md.
			harness.Run(t, "sh", "-ec", `cd "$0/member"; [ -L kv/data.mdb ] || umount kv/data.mdb
				rm kv/data.mdb; mv kv/* "$1"; rmdir kv; ln -s "$1" kv`, s.DataDir, disk).Expect(t, 0, "")
			s.Restart(t)
			s.Etcdctl("defrag").Expect(t, 0, "Finished")
			s.Etcdctl("get", "key").Expect(t, 0, "kept")
		})
	}
}
