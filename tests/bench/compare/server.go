package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"chorad.tests/loopback"
)

// A server is one process of one of the two programs, with its directory.
type server struct {
	program   string // "chorad", "etcd" or baselineProgram
	binary    string
	dir       string
	name      string
	addr      string    // host:port of its client URL
	peer      string    // its peer URL
	others    []*server // of its cluster
	more      []string  // flags
	elsewhere bool      // it gets only what others leave of the processors
	cgroup    cgroup
	prefix    []string      // a command that executes the server
	certs     *certificates // nil without TLS
	proxied   bool
	peerDelay time.Duration // that its proxy adds
	proxy     *peerProxy    // at its peer URL, if proxied
	id        uint64        // see learnIDs
	cmd       *exec.Cmd
	exited    chan struct{}
}

// members are all of the cluster, this one first.
func (s *server) members() []*server {
	return append([]*server{s}, s.others...)
}

func (s *server) url(addr string) string {
	if s.certs != nil {
		return "https://" + addr
	}
	return "http://" + addr
}

// dial connects to the client URL.
func (s *server) dial() (*conn, error) {
	if s.certs != nil {
		return dialTLS(s.addr, s.certs.client)
	}
	return dial(s.addr)
}

// Both programs run with their defaults, but for what a work needs.
func (s *server) flags() []string {
	client, listenPeer := s.url(s.addr), s.peer
	if s.proxy != nil {
		listenPeer = s.url(s.proxy.target)
	}
	var cluster []string
	for _, m := range s.members() {
		cluster = append(cluster, m.name+"="+m.peer)
	}
	flags := append([]string{
		"--name", s.name, "--data-dir", filepath.Join(s.dir, "data"),
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", listenPeer, "--initial-advertise-peer-urls", s.peer,
		"--initial-cluster", strings.Join(cluster, ","),
	}, s.more...)
	if s.certs != nil {
		flags = append(flags, s.certs.flags()...)
	}
	return flags
}

// place gives the server its ports.
func (s *server) place() error {
	client, err := loopback.ReserveAddress()
	if err != nil {
		return err
	}
	peer, err := loopback.ReserveAddress()
	s.addr, s.peer = client, s.url(peer)
	if err == nil && s.proxied {
		if s.proxy, err = newPeerProxy(peer, s.peerDelay); err == nil {
			s.peer = s.url(s.proxy.listener.Addr().String())
		}
	}
	return err
}

// launch runs the program, and doesn't wait for it.
func (s *server) launch() error {
	return s.execute(s.cgroup.wrap(slices.Concat(s.prefix, []string{s.binary}, s.flags()))...)
}

func (s *server) execute(args ...string) error {
	log, err := os.OpenFile(filepath.Join(s.dir, "log"),
		os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	s.cmd = exec.Command(args[0], args[1:]...)
	if s.elsewhere {
		s.cmd = exec.Command("chrt", append([]string{"--idle", "0"}, s.cmd.Args...)...)
	}
	s.cmd.Stdout, s.cmd.Stderr = log, log
	s.cmd.Env = withoutEtcd(os.Environ())
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		return err
	}
	s.exited = make(chan struct{})
	go func(cmd *exec.Cmd, exited chan struct{}) {
		_ = cmd.Wait()
		close(exited)
	}(s.cmd, s.exited)
	return nil
}

// start runs the program, with the others of its cluster, and waits until a
// linearizable read answers at each; the time that took is returned.
func (s *server) start(ctx context.Context) (time.Duration, error) {
	for _, m := range s.members() {
		if err := m.place(); err != nil {
			return 0, err
		}
	}
	for _, m := range s.others {
		m.others = nil
		for _, other := range s.members() {
			if other != m {
				m.others = append(m.others, other)
			}
		}
	}
	began := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = began.Add(60 * time.Second)
	}
	for _, m := range s.members() {
		if err := m.launch(); err != nil {
			s.stop()
			return 0, err
		}
	}
	for _, m := range s.members() {
		if err := m.ready(ctx, deadline); err != nil {
			s.stop()
			return 0, fmt.Errorf("%s doesn't answer: %w\n%s", s.program, err,
				m.logTail())
		}
	}
	return time.Since(began), nil
}

func (s *server) ready(ctx context.Context, deadline time.Time) error {
	var last error
	for time.Now().Before(deadline) && ctx.Err() == nil {
		select {
		case <-s.exited:
			return fmt.Errorf("it has exited")
		default:
		}
		c, err := s.dial()
		if err == nil {
			_, err = c.unary(ctx, pathRange, rangeRequest([]byte("ready"),
				false))
			c.close()
		}
		if err == nil {
			return nil
		}
		last = err
		time.Sleep(2 * time.Millisecond)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return last
}

// stop ends the processes: politely first, so that they can write what they
// hold.
func (s *server) stop() {
	for _, m := range s.members() {
		if m.proxy != nil {
			_ = m.proxy.listener.Close()
		}
		if m.cmd != nil {
			_ = m.cmd.Process.Signal(syscall.SIGTERM)
		}
	}
	for _, m := range s.members() {
		if m.cmd == nil {
			continue
		}
		select {
		case <-m.exited:
		case <-time.After(20 * time.Second):
			m.kill()
		}
		m.cmd = nil
	}
}

// kill ends this one process at once.
func (s *server) kill() {
	_ = s.cmd.Process.Kill()
	<-s.exited
}

func (s *server) alive() error {
	for _, m := range s.members() {
		select {
		case <-m.exited:
			return fmt.Errorf("%s has exited\n%s", s.program, m.logTail())
		default:
		}
	}
	return nil
}

// endpoints are the addresses of all members, as benchmark takes them.
func (s *server) endpoints() string {
	var all []string
	for _, m := range s.members() {
		all = append(all, m.addr)
	}
	return strings.Join(all, ",")
}

func (s *server) logTail() string {
	log, _ := os.ReadFile(filepath.Join(s.dir, "log"))
	return string(log[max(0, len(log)-1500):])
}

// cpu is the processor time of all members.
func (s *server) cpu() (sum time.Duration, err error) {
	for _, m := range s.members() {
		used, err := m.ownCPU()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// ownCPU is that of all its threads, those that have ended too.
func (s *server) ownCPU() (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	// The name may hold blanks: fields are counted from its end.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	user, err1 := strconv.ParseInt(fields[11], 10, 64)
	system, err2 := strconv.ParseInt(fields[12], 10, 64)
	if err1 != nil || err2 != nil {
		return 0, fmt.Errorf("unexpected /proc/PID/stat: %s", stat)
	}
	return time.Duration(user+system) * (time.Second / clockTicks), nil
}

// calm waits, 20 s at most, until it has done what a load has left behind.
func (s *server) calm(ctx context.Context) error {
	before, err := s.ownCPU()
	for i := 0; i < 40 && err == nil && ctx.Err() == nil; i++ {
		time.Sleep(500 * time.Millisecond)
		var now time.Duration
		if now, err = s.ownCPU(); now-before <= time.Second/clockTicks {
			break
		}
		before = now
	}
	return err
}

// clockTicks is Linux's USER_HZ, the same on every architecture Go runs on.
const clockTicks = 100

// memory is what it holds beside mapped files, in bytes.
func (s *server) memory() (float64, error) {
	kib, err := s.proc("status", "RssAnon:")
	return kib * 1024, err
}

// proc is a number that the kernel has about the process.
func (s *server) proc(file, name string) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.cmd.Process.Pid,
		file))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			return strconv.ParseFloat(strings.Fields(rest)[0], 64)
		}
	}
	return 0, fmt.Errorf("no %s in /proc/PID/%s", name, file)
}

func withoutEtcd(env []string) []string {
	var out []string
	for _, v := range env {
		if !strings.HasPrefix(v, "ETCD_") {
			out = append(out, v)
		}
	}
	return out
}
