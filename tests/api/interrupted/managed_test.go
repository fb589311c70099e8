package interrupted

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"chorad.tests/api/harness"
)

// A host is a managed host, with a member that the sweep can start and observe.
type host struct {
	*harness.ManagedHost
	member    *member
	hasWALDir bool
}

func newHost(t *testing.T, name string, hasWALDir bool) *host {
	h := &host{ManagedHost: harness.NewManagedHost(t, name), hasWALDir: hasWALDir}
	harness.Must(t, os.MkdirAll(h.Dir, 0o755))
	h.member = &member{Server: harness.New(t, harness.Options{Binary: "sh", Bare: true}), url: "https://" + h.Port(0)}
	h.member.logins = h.adminLogin
	return h
}

// adminLogin returns the host's admin certificate as it is now, if it has one.
func (h *host) adminLogin() []*tls.Config {
	pair, err := tls.LoadX509KeyPair(h.File("admin.pem"), h.File("admin.key"))
	if err != nil {
		return nil
	}
	login := h.TLS("ca", "admin")
	login.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return []*tls.Config{login}
}

func (h *host) setupFlags(args ...string) []string {
	if h.hasWALDir {
		return append(args, "--wal-dir", filepath.Join(h.Dir, "wal"))
	}
	return args
}

// setUp runs a command that prepares the member, and starts that.
func (h *host) setUp(args ...string) {
	h.Run(args...)
	h.member.SetArgs("-c", h.Command)
	h.FinishSetup()
}

func (h *host) saveSnapshot() string {
	file := filepath.Join(harness.TempDir(h.T), "snapshot.db")
	h.Etcdctl("snapshot", "save", file).Expect(h.T, 0, "")
	return file
}

func (h *host) try(env []string, args ...string) harness.Result {
	h.Env = env
	defer func() { h.Env = nil }()
	return h.Try("", args...)
}

func (h *host) oldFolders() []string {
	folders, err := filepath.Glob(filepath.Join(h.Dir, "data/before-restore-*"))
	harness.Must(h.T, err)
	return folders
}

// drill runs `cluster restore` on a stopped host that has the data `before`.
func (h *host) drill(before, want string, args ...string) *drill {
	// The command replaces the admin certificate before the data, which knows only the old one.
	old := h.adminLogin()
	h.member.logins = func() []*tls.Config { return slices.Concat(h.adminLogin(), old) }
	return &drill{
		dirs:   []string{h.Dir},
		run:    func(env []string) harness.Result { return h.try(env, append([]string{"restore"}, args...)...) },
		member: h.member,
		before: func() []string { return []string{before} },
		want:   want,
	}
}

func startHost(t *testing.T, hasWALDir bool, args ...string) *host {
	h := newHost(t, "m1", hasWALDir)
	h.setUp(h.setupFlags(append([]string{"init", "--name", "m1"}, args...)...)...)
	return h
}

// stopWithWritesInWAL leaves a store that lacks the last writes, as a crash does, and returns the data.
func (h *host) stopWithWritesInWAL() string {
	store, older := filepath.Join(h.Dir, "data/member/kv"), filepath.Join(harness.TempDir(h.T), "kv")
	h.member.write(h.T, "stored")
	harness.ShutdownManaged(h.ManagedHost)
	harness.Run(h.T, "cp", "-a", store, older).Expect(h.T, 0, "")
	h.Restart()
	data := h.member.write(h.T, "logged")
	harness.ShutdownManaged(h.ManagedHost)
	harness.Must(h.T, os.RemoveAll(store))
	harness.Run(h.T, "cp", "-a", older, store).Expect(h.T, 0, "")
	return data
}

func TestClusterRestoreFromSnapshot(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		h := startHost(t, hasWALDir)
		want, file := h.member.write(t, "saved"), h.saveSnapshot()
		h.drill(h.stopWithWritesInWAL(), want, "--from", file).sweep(t)
	})
}

func TestClusterRestoreFromBackup(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		backup := filepath.Join(harness.TempDir(t), "backup")
		h := startHost(t, hasWALDir, "--backup-url", "file://"+backup)
		want := h.member.write(t, "saved")
		chorad(t, nil, "backup", "now", "--endpoints", h.member.url, "--cacert", h.File("ca.pem"),
			"--cert", h.File("admin.pem"), "--key", h.File("admin.key")).Expect(t, 0, "is stored")
		harness.ShutdownManaged(h.ManagedHost)
		d := h.drill(want, want)
		d.dirs = append(d.dirs, backup)
		d.sweep(t)
	})
}

func TestClusterRestoreFromOwnData(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		h := startHost(t, hasWALDir)
		want := h.stopWithWritesInWAL()
		d := h.drill(want, want, "--from", filepath.Join(h.Dir, "data"), "--skip-hash-check")
		d.wayOut = func() harness.Result {
			return h.try(nil, "restore", "--from", h.oldFolders()[0], "--skip-hash-check")
		}
		d.sweep(t)
	})
}

func TestClusterRestoreFromOldData(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		h := startHost(t, hasWALDir)
		mistake, file := h.member.write(t, "saved"), h.saveSnapshot()
		want := h.stopWithWritesInWAL()
		h.setUp("restore", "--from", file)
		harness.ShutdownManaged(h.ManagedHost)
		h.drill(mistake, want, "--from", h.oldFolders()[0], "--skip-hash-check").sweep(t)
	})
}

func TestClusterRestoreJoin(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		first, second := startHost(t, false), newHost(t, "m2", hasWALDir)
		second.setUp(second.setupFlags("join", first.Invite("m2"))...)
		want, file := first.member.write(t, "saved"), first.saveSnapshot()
		first.member.write(t, "dropped")
		harness.ShutdownManaged(first.ManagedHost, second.ManagedHost)
		first.setUp("restore", "--from", file)
		harness.ShutdownManaged(first.ManagedHost)

		d := second.drill(want, want, "--join", first.Address)
		d.dirs = append(d.dirs, first.Dir)
		d.setUp = func() func() {
			if started := first.member.start(t, true); !started.serves {
				t.Fatalf("the restored member %v", started)
			}
			return first.member.Kill
		}
		d.sweep(t)
	})
}

func TestClusterInitFrom(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, hasWALDir bool) {
		lost := startHost(t, false)
		want, file := lost.member.write(t, "saved"), lost.saveSnapshot()
		harness.ShutdownManaged(lost.ManagedHost)

		h := newHost(t, "m1", hasWALDir)
		args := h.setupFlags("init", "--name", "m1", "--from", file)
		h.Run(args...)
		harness.Must(t, os.RemoveAll(h.Dir))
		harness.Must(t, os.Mkdir(h.Dir, 0o755))
		// The service does not start a member that has no settings.
		h.member.SetArgs("-c", h.Command)
		d := &drill{dirs: []string{h.Dir}, member: h.member, want: want, alwaysSync: "before-restore",
			run: func(env []string) harness.Result { return h.try(env, args...) }}
		d.sweep(t)
	})
}
