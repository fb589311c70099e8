package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Signal sends a signal to the running process. After SIGSTOP, it returns only when every thread
// has stopped: on a busy machine, some threads go on serving requests after kill(2) has returned.
func (s *Server) Signal(sig os.Signal) error {
	s.mu.Lock()
	process := s.cmd.Process
	s.mu.Unlock()
	if err := process.Signal(sig); err != nil {
		return err
	}
	if sig == syscall.SIGSTOP && !Eventually(Patience(), func() bool { return hasStopped(process.Pid) }) {
		return fmt.Errorf("a thread of %s still runs %v after SIGSTOP", s.Name, Patience())
	}
	return nil
}

// hasStopped reports whether each thread is stopped, stopped under a tracer, or has exited.
func hasStopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, path := range threads {
		stat, _ := os.ReadFile(path)
		// The state follows the thread's name, which is in parentheses.
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if len(fields) > 0 && !strings.Contains("TtZX", fields[0]) {
			return false
		}
	}
	return true
}
