package harness

// Cuts or slows the links between a member and its peers, without privileges.

import (
	"fmt"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Links are proxies at the members' advertised peer URLs. During a cut they hold the data and
// close nothing, which is what TCP does when packets are dropped.
type Links struct{ cut atomic.Pointer[isolation] }

type isolation struct {
	member *Server
	id     string        // in hex
	held   atomic.Bool   // whether a connection that the member has opened was recognized
	healed chan struct{} // closed at the end
	// bytesPerSecond is what each connection still carries in each direction.
	bytesPerSecond int
}

func (i *isolation) delay(bytes int) {
	var carried <-chan time.Time
	if i.bytesPerSecond > 0 {
		carried = time.After(time.Duration(bytes) * time.Second / time.Duration(i.bytesPerSecond))
	}
	select {
	case <-carried:
	case <-i.healed:
	}
}

// Every Raft request names its sender.
var senderHeader = regexp.MustCompile(`X-Server-From: ([0-9a-f]+)\r`)

// ProxyLinks must be called before the members start.
func (c *Cluster) ProxyLinks() *Links {
	l := &Links{}
	for _, member := range c.Members {
		member.proxyPeerPort(func(near, far net.Conn) { l.forward(near, far, member) })
	}
	return l
}

func (l *Links) forward(near, far net.Conn, receiver *Server) {
	var sender atomic.Value
	carry := func(to, from net.Conn) {
		defer to.Close()
		for chunk := make([]byte, 16<<10); ; {
			n, err := from.Read(chunk)
			if from == near && sender.Load() == nil {
				if match := senderHeader.FindSubmatch(chunk[:n]); match != nil {
					sender.Store(string(match[1]))
				}
			}
			if cut := l.cut.Load(); cut != nil && cut.id == sender.Load() {
				cut.held.Store(true)
				cut.delay(n)
			} else if cut != nil && cut.member == receiver {
				cut.delay(n)
			}
			if err == nil {
				_, err = to.Write(chunk[:n])
			}
			if err != nil {
				return
			}
		}
	}
	// One direction may still hold data when the other ends.
	var inbound sync.WaitGroup
	inbound.Go(func() { carry(far, near) })
	carry(near, far)
	inbound.Wait()
}

// Throttle slows the connections to and from the member, which has this ID.
func (l *Links) Throttle(member *Server, id uint64, bytesPerSecond int) (heal func()) {
	cut := &isolation{member: member, id: fmt.Sprintf("%x", id), healed: make(chan struct{}), bytesPerSecond: bytesPerSecond}
	l.cut.Store(cut)
	return func() { close(cut.healed) }
}

// Isolate cuts the member off, and waits until a connection that it has opened is held.
func (l *Links) Isolate(t testing.TB, member *Server, id uint64) (heal func()) {
	heal = l.Throttle(member, id, 0)
	Await(t, "a peer connection of "+member.Name, l.cut.Load().held.Load)
	return heal
}
