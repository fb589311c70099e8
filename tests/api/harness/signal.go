package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// Signal sends a signal to the running process. After SIGSTOP, it returns only when every thread
// has stopped: on a busy machine, some threads continue to serve requests after kill(2) has
// returned. If the process has exited, the error is os.ErrProcessDone.
func (s *Server) Signal(sig os.Signal) error {
	s.mu.Lock()
	process := s.cmd.Process
	s.mu.Unlock()
	if err := process.Signal(sig); err != nil || sig != syscall.SIGSTOP {
		return err
	}
	var states string
	if !Eventually(Patience(), func() bool {
		states = threadStates(process.Pid)
		return strings.Trim(states, stoppedStates+exitedStates) == ""
	}) {
		return fmt.Errorf("%s has not stopped %v after SIGSTOP; its threads have the states %s", s.Name, Patience(), states)
	}
	if !strings.ContainsAny(states, stoppedStates) {
		return os.ErrProcessDone
	}
	return nil
}

// These are states in proc_pid_stat(5). A thread under a tracer stops in "t".
const stoppedStates, exitedStates = "Tt", "ZX"

// threadStates returns one letter for each thread of the process.
func threadStates(pid int) (states string) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, path := range threads {
		stat, _ := os.ReadFile(path)
		// The state follows the thread's name, which is in parentheses.
		if fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])); len(fields) > 0 {
			states += fields[0]
		}
	}
	return states
}

// SignalAll signals the servers at the same time, so that none notices that another has stopped.
func SignalAll(sig os.Signal, servers ...*Server) error {
	failures := make([]error, len(servers))
	var senders sync.WaitGroup
	for i, s := range servers {
		senders.Go(func() {
			if err := s.Signal(sig); err != nil {
				failures[i] = fmt.Errorf("%s: %w", s.Name, err)
			}
		})
	}
	senders.Wait()
	return errors.Join(failures...)
}
