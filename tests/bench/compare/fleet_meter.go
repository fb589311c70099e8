package main

// Measures the CPU, memory, descriptors and WAL of the fleet's members, across their restarts.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const memorySampleInterval = 100 * time.Millisecond

type memberUsage struct {
	cpu         []time.Duration // of each member, with that of its earlier processes
	bytes       float64         // anonymous memory of the largest member
	descriptors int             // of the member that has most
}

// cpuSince returns the seconds that all members and the busiest one have used.
func (u memberUsage) cpuSince(before memberUsage) (all, busiest float64) {
	for i := range u.cpu {
		used := (u.cpu[i] - before.cpu[i]).Seconds()
		all, busiest = all+used, max(busiest, used)
	}
	return all, busiest
}

type memberMeter struct {
	members   []*server
	exitedCPU []time.Duration
	closed    chan struct{}

	mu      sync.Mutex // also guards the members' `cmd` against the sampling goroutine
	peak    float64
	walPeak float64
}

func newMemberMeter(members []*server) *memberMeter {
	t := &memberMeter{members: members, exitedCPU: make([]time.Duration, len(members)), closed: make(chan struct{})}
	go func() {
		for {
			select {
			case <-t.closed:
				return
			case <-time.After(memorySampleInterval):
				t.sample()
			}
		}
	}()
	return t
}

// close returns when the sampling has ended.
func (t *memberMeter) close() { t.closed <- struct{}{} }

func (t *memberMeter) sample() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range t.members {
		if m.cmd != nil {
			bytes, _ := m.memory() // A member that is down has none.
			t.peak = max(t.peak, bytes)
		}
		t.walPeak = max(t.walPeak, walBytes(m))
	}
}

// walBytes omits a file that the member removes meanwhile.
func walBytes(m *server) (sum float64) {
	files, _ := os.ReadDir(filepath.Join(m.dir, "data/member/wal"))
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			sum += float64(info.Size())
		}
	}
	return sum
}

// takeWALPeak returns the size of the largest WAL since the previous call.
func (t *memberMeter) takeWALPeak() (bytes float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	bytes, t.walPeak = t.walPeak, 0
	return bytes
}

// takePeak returns the most anonymous memory that a member has had since the previous call.
func (t *memberMeter) takePeak() (bytes float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	bytes, t.peak = t.peak, 0
	return bytes
}

// relaunch starts a member that has exited.
func (t *memberMeter) relaunch(m *server) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.exitedCPU[slices.Index(t.members, m)] += m.cmd.ProcessState.UserTime() + m.cmd.ProcessState.SystemTime()
	return m.launch()
}

// usage needs all members to be running.
func (t *memberMeter) usage() (u memberUsage, err error) {
	for i, m := range t.members {
		cpu, cpuErr := processCPU(m.cmd.Process.Pid)
		bytes, memoryErr := m.memory()
		files, filesErr := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.cmd.Process.Pid))
		if err := errors.Join(cpuErr, memoryErr, filesErr); err != nil {
			return memberUsage{}, fmt.Errorf("cannot measure member %s, which may have exited: %w", m.name, err)
		}
		u.cpu = append(u.cpu, t.exitedCPU[i]+cpu)
		u.bytes, u.descriptors = max(u.bytes, bytes), max(u.descriptors, len(files))
	}
	return u, nil
}
