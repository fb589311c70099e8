package main

// Limits the memory or the disk writes of a server with a cgroup, as a container runtime does.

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

// makeCgroup creates a child of this process's cgroup if the controller is on cgroup v1.
// Under v2 it creates a sibling, because a cgroup with processes cannot limit children.
func makeCgroup(controller, name string) (g cgroup, isV1 bool, err error) {
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return g, false, err
	}
	for line := range strings.Lines(string(own)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if isV1 = parts[1] == controller; isV1 {
			g.dir = filepath.Join("/sys/fs/cgroup", controller, parts[2], name)
			break
		}
		if parts[1] == "" {
			g.dir = filepath.Join("/sys/fs/cgroup", filepath.Dir(parts[2]), name)
		}
	}
	return g, isV1, os.Mkdir(g.dir, 0o755)
}

// newWriteCgroup limits the write operations on a device, which is given as MAJOR:MINOR.
func newWriteCgroup(name, device string, perSecond int) (cgroup, error) {
	g, isV1, err := makeCgroup("blkio", name+"-io")
	if err == nil && isV1 {
		err = g.set("blkio.throttle.write_iops_device", fmt.Sprint(device, " ", perSecond))
	} else if err == nil {
		err = g.set("io.max", fmt.Sprint(device, " wiops=", perSecond))
	}
	if err != nil {
		g.remove()
		return cgroup{}, fmt.Errorf("cannot limit disk writes with a cgroup (run as root): %w", err)
	}
	return g, nil
}

func newCgroup(name string, limitMB int) (cgroup, error) {
	g, isV1, err := makeCgroup("memory", name)
	limit, swap := "memory.max", "memory.swap.max"
	g.events = "memory.events"
	if isV1 {
		limit, swap, g.events = "memory.limit_in_bytes", "memory.swappiness", "memory.oom_control"
	}
	if err == nil {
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

func (g cgroup) set(file string, value any) error {
	f, err := os.OpenFile(filepath.Join(g.dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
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
