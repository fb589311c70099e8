package main

// Slows down a member's disk with strace, and cuts peer links with a proxy.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"time"
)

// delaySyncs delays each sync of these files, or of all files, until ctx is done.
func (s *server) delaySyncs(ctx context.Context, delay time.Duration, files ...string) error {
	pid := fmt.Sprint(s.cmd.Process.Pid)
	args := []string{"-f", "-qq", "-o", os.DevNull, "-p", pid, "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", delay.Microseconds())}
	for _, file := range files {
		args = append(args, "-P", file)
	}
	tracer := exec.CommandContext(ctx, "strace", args...)
	tracer.Stderr = os.Stderr
	if err := tracer.Start(); err != nil {
		return err
	}
	go func() { _ = tracer.Wait() }()
	for range 500 {
		if tracer, err := s.proc("status", "TracerPid:"); err != nil || tracer != 0 {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
	return errors.New("strace did not attach to the member; run the benchmark as root")
}

// A peerProxy listens at a member's advertised peer URL.
type peerProxy struct {
	listener net.Listener
	target   string
	delay    time.Duration // in each direction
	cut      sync.Map      // the IDs, in hex, of the members whose traffic it discards
}

func newPeerProxy(target string, delay time.Duration) (*peerProxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &peerProxy{listener: listener, target: target, delay: delay}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			go p.forward(near)
		}
	}()
	return p, nil
}

func (p *peerProxy) forward(near net.Conn) {
	far, err := net.Dial("tcp", p.target)
	if err != nil {
		_ = near.Close()
		return
	}
	link := &peerLink{proxy: p}
	go link.carry(delayed(far, p.delay), near, true)
	link.carry(delayed(near, p.delay), far, false)
}

// A peerLink is one connection. Its requests name the member that has opened it.
type peerLink struct {
	proxy *peerProxy
	mu    sync.Mutex
	from  string
}

func (l *peerLink) carry(to io.WriteCloser, from io.Reader, requests bool) {
	defer to.Close()
	for chunk := make([]byte, 64<<10); ; {
		n, err := from.Read(chunk)
		l.mu.Lock()
		if requests && l.from == "" {
			_, rest, _ := bytes.Cut(chunk[:n], []byte("X-Server-From: "))
			id, _, _ := bytes.Cut(rest, []byte("\r"))
			l.from = string(id)
		}
		_, isCut := l.proxy.cut.Load(l.from)
		l.mu.Unlock()
		if err == nil && !isCut {
			_, err = to.Write(chunk[:n])
		}
		if err != nil {
			return
		}
	}
}

// cutLinks silently drops the Raft traffic between the member and these peers.
func (s *server) cutLinks(peers ...*server) {
	for _, peer := range peers {
		s.proxy.cut.Store(fmt.Sprintf("%x", peer.id), true)
		peer.proxy.cut.Store(fmt.Sprintf("%x", s.id), true)
	}
}
