package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// LimitMemory runs the server in a new memory cgroup without swap from its next startup on, as
// a container runtime does. The kernel kills it if it exceeds the limit. Files that it writes
// on tmpfs count too, so its data should be in Disk. Call it once for each server.
func (s *Server) LimitMemory(t testing.TB, bytes int64) {
	t.Helper()
	parent, limitFile, swapFile := memoryController(t)
	dir, err := os.MkdirTemp(parent, "chorad-test-")
	if err != nil {
		t.Fatalf("cannot create a memory cgroup (run as root): %v", err)
	}
	t.Cleanup(func() {
		s.end()
		Await(t, "the removal of "+dir, func() bool { return os.Remove(dir) == nil })
	})
	Must(t, setCgroup(dir, limitFile, bytes))
	// The file is missing if the kernel has no swap accounting.
	if err := setCgroup(dir, swapFile, 0); !errors.Is(err, os.ErrNotExist) {
		Must(t, err)
	}
	s.opts.Wrap = slices.Concat([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`,
		filepath.Join(dir, "cgroup.procs")}, s.opts.Wrap)
}

// memoryController returns this process's cgroup under cgroup v1. Under v2 it returns the parent,
// because a cgroup with processes cannot limit its children.
func memoryController(t testing.TB) (parent, limitFile, swapFile string) {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	Must(t, err)
	parent = "/sys/fs/cgroup"
	for line := range strings.Lines(string(own)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if slices.Contains(strings.Split(fields[1], ","), "memory") {
			dir := filepath.Join("/sys/fs/cgroup/memory", fields[2])
			// A container may have its own cgroup mounted as the root.
			if _, err := os.Stat(dir); err != nil {
				dir = "/sys/fs/cgroup/memory"
			}
			return dir, "memory.limit_in_bytes", "memory.swappiness"
		}
		if fields[1] == "" {
			parent = filepath.Join("/sys/fs/cgroup", filepath.Dir(fields[2]))
		}
	}
	return parent, "memory.max", "memory.swap.max"
}

func setCgroup(dir, name string, value int64) error {
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(file, value)
	return errors.Join(err, file.Close())
}

// AnonymousMemory is the resident memory of the process, without mapped files, in bytes.
func (s *Server) AnonymousMemory() int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == "RssAnon:" {
			kib, _ := strconv.ParseInt(fields[1], 10, 64)
			return kib << 10
		}
	}
	return 0
}
