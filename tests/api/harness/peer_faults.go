package harness

// Provides proxies that refuse, slow or lose the traffic of one member's peer port.

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// RestartWithoutHairpin kills the member, which has this ID, and starts it behind a proxy that
// serves every caller but those with the same ID.
func (s *Server) RestartWithoutHairpin(id uint64) {
	s.t.Helper()
	own := fmt.Appendf(nil, "X-Server-From: %x\r\n", id)
	s.Kill()
	s.proxyPeerPort(func(caller, member net.Conn) {
		head := make([]byte, 8192)
		n, err := caller.Read(head)
		if err != nil || bytes.Contains(head[:n], own) {
			return
		}
		if _, err := member.Write(head[:n]); err == nil {
			relay(caller, member)
		}
	})
	s.Restart(s.t)
}

// ThrottlePeerPort must be called before the member starts. While the result is set, a connection
// carries only 100 KiB per second to the member after its first 2 MiB.
func (s *Server) ThrottlePeerPort() *atomic.Bool {
	s.t.Helper()
	throttled := new(atomic.Bool)
	s.t.Cleanup(func() { throttled.Store(false) })
	s.proxyPeerPort(func(caller, member net.Conn) {
		go copyAndClose(caller, member)
		for _, err := io.CopyN(member, caller, 2<<20); err == nil; _, err = io.CopyN(member, caller, 20<<10) {
			if throttled.Load() {
				time.Sleep(200 * time.Millisecond)
			}
		}
	})
	return throttled
}

// LossyPeerPort must be called before the member starts. Once the result is set, the proxy discards
// about 4 MiB from the member's next large message on, clears the result and closes that connection.
func (s *Server) LossyPeerPort() *atomic.Bool {
	s.t.Helper()
	losing := new(atomic.Bool)
	s.proxyPeerPort(func(caller, member net.Conn) {
		go copyAndClose(member, caller)
		var err error
		for chunk := make([]byte, 64<<10); err == nil; {
			var n int
			if n, err = member.Read(chunk); losing.Load() && n > 4096 {
				_, _ = io.CopyN(io.Discard, member, 4<<20)
				losing.Store(false)
				return
			}
			if err == nil {
				_, err = caller.Write(chunk[:n])
			}
		}
	})
	return losing
}
