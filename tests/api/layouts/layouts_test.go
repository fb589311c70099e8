// Package layouts checks data directories whose parts are links or mount points.
package layouts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

const inNamespace = "CHORAD_LAYOUTS_NAMESPACE"

// TestMain moves the tests into a private mount namespace, if it may.
func TestMain(m *testing.M) {
	unshare, err := exec.LookPath("unshare")
	if os.Getenv(inNamespace) == "" && err == nil && exec.Command(unshare, "--mount", "true").Run() == nil {
		panic(syscall.Exec(unshare, append([]string{unshare, "--mount"}, os.Args...),
			append(os.Environ(), inNamespace+"=1")))
	}
	os.Exit(m.Run())
}

// A layout lists "PATH=KIND" for paths in the data directory, outermost first.
type layout []string

func (l layout) String() string {
	return strings.NewReplacer("member/", "", ".=", "data=").Replace(strings.Join(l, ","))
}

var (
	mountedStore = layout{"member/kv=mount"}
	mixed        = layout{"member=relative", "member/kv=absolute", "member/wal=mount", "member/snap=bind"}
)

// allLayouts has every kind for every path in the release tier.
func allLayouts() []layout {
	all := []layout{mixed}
	if !harness.Release() {
		return append(all, layout{"member/kv=bind"})
	}
	for _, path := range []string{".", "member", "member/kv", "member/wal", "member/snap"} {
		for _, kind := range []string{"absolute", "relative", "mount", "bind"} {
			all = append(all, layout{path + "=" + kind})
		}
	}
	return all
}

func forLayouts(t *testing.T, layouts []layout, test func(*testing.T, layout)) {
	t.Parallel()
	for _, l := range layouts {
		t.Run(l.String(), func(t *testing.T) {
			t.Parallel()
			test(t, l)
		})
	}
}

// mount mounts a new file system, or binds `source`.
func mount(t *testing.T, source, path string) {
	t.Helper()
	if os.Getenv(inNamespace) == "" {
		t.Skip("mounts need a private namespace, and so root")
	}
	if source == "" {
		harness.Must(t, syscall.Mount("none", path, "tmpfs", 0, "mode=0700"))
	} else {
		harness.Must(t, syscall.Mount(source, path, "", syscall.MS_BIND, ""))
	}
	t.Cleanup(func() { _ = syscall.Unmount(path, syscall.MNT_DETACH) })
}

// relocate gives a directory the kind, and keeps its contents. Links lead to another file
// system. A bind mount comes from the same one, so that only the mount tells it apart.
func relocate(t *testing.T, path, kind string) {
	t.Helper()
	harness.Must(t, os.MkdirAll(path, 0o700))
	saved, disk := harness.TempDir(t), harness.TempDir(t)
	harness.Run(t, "cp", "-a", path+"/.", saved).Expect(t, 0, "")
	harness.Must(t, os.RemoveAll(path))
	switch kind {
	case "absolute", "relative":
		mount(t, "", disk)
		if kind == "relative" {
			parent, err := filepath.EvalSymlinks(filepath.Dir(path))
			harness.Must(t, err)
			disk, err = filepath.Rel(parent, disk)
			harness.Must(t, err)
		}
		harness.Must(t, os.Symlink(disk, path))
	default:
		harness.Must(t, os.Mkdir(path, 0o700))
		mount(t, map[string]string{"bind": disk}[kind], path)
	}
	harness.Run(t, "cp", "-a", saved+"/.", path+"/").Expect(t, 0, "")
}

// arrange applies the layout to a stopped member. The returned function checks that each path
// is still the same directory, and that another program's file there has not moved.
func (l layout) arrange(t *testing.T, dataDir string) (requireKept func()) {
	t.Helper()
	var files []string
	for _, entry := range l {
		name, kind, _ := strings.Cut(entry, "=")
		path := filepath.Join(dataDir, name)
		relocate(t, path, kind)
		files = append(files, harness.WriteFile(t, filepath.Join(path, "notes.txt"), "", 0o600))
	}
	return func() {
		t.Helper()
		for _, file := range files {
			if _, err := os.Stat(file); err != nil {
				t.Fatalf("a link or a mount point was replaced, or emptied: %v", err)
			}
		}
	}
}

// killAt returns the variables that kill a process instead of its nth rename.
func killAt(t *testing.T, nth int) []string {
	return []string{"LD_PRELOAD=" + harness.FaultLibrary(t), "FAULTIO_OP=rename", "FAULTIO_KILL=1",
		fmt.Sprint("FAULTIO_NTH=", nth)}
}

// forKillPoints calls `try` with 1, 2, and so on, until it reports that its process was not
// killed. Below the release tier it takes every `stride`th point, from a random start.
func forKillPoints(t *testing.T, stride int, try func(t *testing.T, nth int) (killed bool)) {
	stride = harness.Size(stride, 1)
	first := 1 + int(harness.Seed(t)%uint64(stride))
	for nth, killed := first, true; killed; nth += stride {
		killed = false
		t.Run(fmt.Sprint(nth), func(t *testing.T) {
			if killed = try(t, nth); !killed && nth == first {
				t.Fatal("the process was never killed")
			}
		})
		if nth > 200 {
			t.Fatal("the process never finishes")
		}
	}
}

func glob(t *testing.T, dir, pattern string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	harness.Must(t, err)
	return found
}
