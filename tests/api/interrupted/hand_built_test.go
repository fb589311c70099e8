package interrupted

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"chorad.tests/api/harness"
)

// A short election timeout lets a member without a quorum show that soon.
var quickElections = []string{"--heartbeat-interval=10", "--election-timeout=100"}

// walFlags returns the flags that put the WAL beside the data directory.
func walFlags(s *harness.Server, hasWALDir bool) []string {
	if !hasWALDir {
		return nil
	}
	return []string{"--wal-dir", filepath.Join(filepath.Dir(s.DataDir), "wal")}
}

// restoreDrill restores a member on a host without data.
func restoreDrill(t *testing.T, hasWALDir bool, want string, command ...string) *drill {
	s := harness.New(t, harness.Options{})
	s.AddArgs(walFlags(s, hasWALDir)...)
	args := slices.Concat(command, walFlags(s, hasWALDir), []string{"--data-dir", s.DataDir,
		"--name", s.Name, "--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL})
	return &drill{
		dirs:   []string{filepath.Dir(s.DataDir)},
		run:    func(env []string) harness.Result { return chorad(t, env, args...) },
		member: &member{Server: s, url: s.ClientURL},
		want:   want,
		// A command that has left no file yet is one that never ran, so the member founds a cluster.
		before: func() []string {
			if entries, _ := os.ReadDir(s.DataDir); len(entries) == 0 {
				return []string{""}
			}
			return nil
		},
	}
}

func startSource(t *testing.T, args ...string) *member {
	s := harness.Start(t, harness.Options{Args: args})
	return &member{Server: s, url: s.ClientURL}
}

func TestSnapshotRestoreFromFile(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		source, file := startSource(t), filepath.Join(harness.TempDir(t), "snapshot.db")
		want := source.write(t, "saved")
		source.Etcdctl("snapshot", "save", file).Expect(t, 0, "")
		source.Kill()
		restoreDrill(t, hasWALDir, want, "snapshot", "restore", file).sweep(t)
	})
}

func TestSnapshotRestoreFromDirectory(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		source := startSource(t, "--backend-batch-interval=1h")
		source.write(t, "stored")
		source.Shutdown(t)
		source.Restart(t)
		want := source.write(t, "logged")
		source.Kill()
		restoreDrill(t, hasWALDir, want, "snapshot", "restore", source.DataDir, "--skip-hash-check").sweep(t)
	})
}

func TestBackupRestore(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		url := "file://" + harness.TempDir(t) + "/backup"
		source := startSource(t, "--backup-url", url)
		want := source.write(t, "saved")
		chorad(t, nil, "backup", "now", "--endpoints", source.ClientURL).Expect(t, 0, "is stored")
		source.Shutdown(t)
		restoreDrill(t, hasWALDir, want, "backup", "restore", "--backup-url", url).sweep(t)
	})
}

// The member has --auto-rejoin, so the restore replaces its data.
func TestRestoreForMember(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		s, file := harness.New(t, harness.Options{Args: []string{"--auto-rejoin"}}), filepath.Join(harness.TempDir(t), "snapshot.db")
		s.AddArgs(walFlags(s, hasWALDir)...)
		harness.Must(t, s.Run())
		m := &member{Server: s, url: s.ClientURL}
		want := m.write(t, "saved")
		s.Etcdctl("snapshot", "save", file).Expect(t, 0, "")
		later := m.write(t, "later")
		s.Shutdown(t)
		settings := []string{"ETCD_NAME=" + s.Name, "ETCD_DATA_DIR=" + s.DataDir, "ETCD_AUTO_REJOIN=true",
			"ETCD_INITIAL_CLUSTER=" + s.Cluster, "ETCD_INITIAL_ADVERTISE_PEER_URLS=" + s.PeerURL}
		args := append([]string{"snapshot", "restore", file}, walFlags(s, hasWALDir)...)
		(&drill{
			dirs:   []string{filepath.Dir(s.DataDir)},
			run:    func(env []string) harness.Result { return chorad(t, slices.Concat(env, settings), args...) },
			member: m,
			want:   want,
			before: func() []string { return []string{later} },
		}).sweep(t)
	})
}

// survivorDrill has the only survivor of three members. Its last writes are only in its WAL.
func survivorDrill(t *testing.T, hasWALDir bool) (d *drill, flags []string) {
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--backend-batch-interval=1h"}}, "", "", "")
	s := cluster.Members[0]
	flags = walFlags(s, hasWALDir)
	s.AddArgs(flags...)
	harness.Must(t, cluster.Run())
	survivor := &member{Server: s, url: s.ClientURL}
	want := survivor.write(t, "kept")
	// A member can respond before it has synced, but not once the quorum needs it.
	cluster.Members[1].Shutdown(t)
	harness.Await(t, "a write of two members", func() bool { return s.Etcdctl("put", "other", "v").Code == 0 })
	cluster.Kill()
	s.SetArgs(slices.Concat(flags, quickElections)...)
	return &drill{dirs: []string{filepath.Dir(s.DataDir)}, member: survivor, want: want}, flags
}

func recoveryDrill(t *testing.T, hasWALDir bool) *drill {
	d, flags := survivorDrill(t, hasWALDir)
	d.member.minRevision = 1e9
	d.run = func(env []string) harness.Result {
		return chorad(t, env, append([]string{"recover", "apply", "--confirm", "--data-dir", d.member.DataDir}, flags...)...)
	}
	return d
}

func TestRecoverApply(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) { recoveryDrill(t, hasWALDir).sweep(t) })
}

// The command only stores the plan, and the next startup changes the data.
func TestStartupThatRecovers(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		d := recoveryDrill(t, hasWALDir)
		apply := d.run
		d.run = func(env []string) harness.Result {
			if result := apply(nil); result.Code != 0 {
				return result
			}
			return d.member.startAsCommand(t, env)
		}
		d.sweep(t)
	})
}

func TestForceNewCluster(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		d, _ := survivorDrill(t, hasWALDir)
		d.run = func(env []string) harness.Result {
			return d.member.startAsCommand(t, append(env, "ETCD_FORCE_NEW_CLUSTER=true"))
		}
		d.sweep(t)
	})
}
