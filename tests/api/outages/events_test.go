package outages

// Injects the faults.

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"chorad.tests/api/harness"
)

type event string

const (
	restart    event = "restart"     // the target is killed
	cut        event = "cut"         // the target loses its peers, but keeps its clients
	freeze     event = "freeze"      // the target's process is stopped
	stall      event = "stall"       // the target's syncs hang
	lostQuorum event = "lost_quorum" // the other two members are killed

	catchUp     event = "catch_up"    // the target is shut down, and returns on a slow link
	snapshot    event = "snapshot"    // the same, but the leader has compacted its Raft log
	replacement event = "replacement" // the target is killed, and a learner takes its address
	removal     event = "removal"     // the target is removed while it runs
)

// inject returns once the fault is in effect.
func (s *side) inject() (heal func()) {
	switch s.event {
	case restart:
		return s.kill(s.target)
	case lostQuorum:
		return s.kill(s.cluster.Others(s.target)...)
	case cut:
		return s.links.Isolate(s.t, s.target, s.targetID)
	case freeze:
		return s.freeze()
	case catchUp, snapshot:
		return s.restartOnSlowLink()
	case replacement:
		return s.replace()
	case removal:
		return s.remove()
	default:
		return s.stallDisk()
	}
}

func (s *side) kill(members ...*harness.Server) (heal func()) {
	for _, member := range members {
		member.Kill()
	}
	return func() {
		for _, member := range members {
			harness.Must(s.t, member.Launch())
		}
	}
}

func (s *side) freeze() (heal func()) {
	harness.Must(s.t, s.target.Signal(syscall.SIGSTOP))
	return func() { harness.Must(s.t, s.target.Signal(syscall.SIGCONT)) }
}

// stallDisk uses strace, because a preloaded library cannot intercept the system calls of etcd.
// It stalls only the WAL. Otherwise etcd would block more or fewer calls, depending on whether a
// commit of its database happens to be in progress.
func (s *side) stallDisk() (heal func()) {
	args := []string{"-f", "-qq", "-p", fmt.Sprint(s.target.Pid()), "-e", "signal=none",
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=600s"}
	harness.Must(s.t, filepath.WalkDir(s.target.DataDir, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Base(filepath.Dir(path)) == "wal" {
			args = append(args, "-P", path)
		}
		return err
	}))
	tracer := harness.RunInBackground(s.t, "strace", args...)
	if !tracer.WaitOutput("sync(", harness.Patience()) {
		s.t.Fatalf("strace has delayed no sync; it needs permission to use ptrace:\n%s", tracer.Output())
	}
	if s.length > requestTimeout {
		// These writes pile up at the target between the two waves of calls.
		for range 8 {
			time.AfterFunc(2*time.Second, func() {
				for range 80 {
					_, _ = s.control.Put(s.t.Context(), "filler", "")
				}
			})
		}
	}
	return tracer.Kill
}
