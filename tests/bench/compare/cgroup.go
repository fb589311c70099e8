package main

// Limits the memory of a server with a cgroup, as a container runtime does.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A cgroup holds one server. The zero value stands for no limit.
type cgroup struct {
	dir    string
	events string // the file that counts OOM kills
}

// newCgroup creates a child of this process's cgroup under cgroup v1. Under v2
// it creates a sibling, because a cgroup with processes cannot limit children.
func newCgroup(name string, limitMB int) (cgroup, error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return cgroup{}, err
	}
	var g cgroup
	var limit, swap string
	for line := range strings.Lines(string(own)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if parts[1] == "memory" {
			g = cgroup{filepath.Join("/sys/fs/cgroup/memory", parts[2], name), "memory.oom_control"}
			limit, swap = "memory.limit_in_bytes", "memory.swappiness"
			break
		}
		if parts[1] == "" {
			g = cgroup{filepath.Join("/sys/fs/cgroup", filepath.Dir(parts[2]), name), "memory.events"}
			limit, swap = "memory.max", "memory.swap.max"
		}
	}
	if err = os.Mkdir(g.dir, 0o755); err == nil {
		if err = g.set(limit, limitMB*1e6); err != nil {
			g.remove()
		}
	}
	if err != nil {
		return cgroup{}, fmt.Errorf("cannot create a memory cgroup (run as root): %w", err)
	}
	// The file is missing if the kernel has no swap accounting.
	if err := g.set(swap, 0); err != nil && !errors.Is(err, os.ErrNotExist) {
		g.remove()
		return cgroup{}, fmt.Errorf("cannot disable swap for a cgroup: %w", err)
	}
	return g, nil
}

func (g cgroup) set(file string, n int) error {
	f, err := os.OpenFile(filepath.Join(g.dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, n)
	return errors.Join(err, f.Close())
}

// wrap returns a command that joins the cgroup first, so that the server sees
// its limit at startup.
func (g cgroup) wrap(args []string) []string {
	if g.dir == "" {
		return args
	}
	return append([]string{"sh", "-c", `echo $$ >"$0" && exec "$@"`,
		filepath.Join(g.dir, "cgroup.procs")}, args...)
}

// kills counts the processes that the kernel killed for exceeding the limit.
func (g cgroup) kills() int {
	if g.dir == "" {
		return 0
	}
	text, _ := os.ReadFile(filepath.Join(g.dir, g.events))
	for line := range strings.Lines(string(text)) {
		if count, ok := strings.CutPrefix(line, "oom_kill "); ok {
			n, _ := strconv.Atoi(strings.TrimSpace(count))
			return n
		}
	}
	return 0
}

func (g cgroup) remove() {
	if g.dir != "" {
		_ = os.Remove(g.dir)
	}
}
