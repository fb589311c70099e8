package outages

// Cuts a member off from its peers, without privileges.

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"chorad.tests/api/harness"
)

// links are proxies at the members' advertised peer URLs. During a cut they hold the data and
// close nothing, which is what TCP does when packets are dropped.
type links struct{ cut atomic.Pointer[isolation] }

type isolation struct {
	member *harness.Server
	id     string        // in hex
	held   atomic.Bool   // whether a connection that the member has opened was recognized
	healed chan struct{} // closed at the end
}

// Every Raft request names its sender.
var senderHeader = regexp.MustCompile(`X-Server-From: ([0-9a-f]+)\r`)

// proxyLinks must be called before the members start.
func proxyLinks(t *testing.T, cluster *harness.Cluster) *links {
	l := &links{}
	for _, member := range cluster.Members {
		address := freeAddress(t)
		member.AddArgs("--listen-peer-urls", "http://"+address)
		listener, err := harness.Listen(strings.TrimPrefix(member.PeerURL, "http://"))
		harness.Must(t, err)
		t.Cleanup(func() { listener.Close() })
		go func() {
			for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
				go l.forward(near, member, address)
			}
		}()
	}
	return l
}

func (l *links) forward(near net.Conn, receiver *harness.Server, address string) {
	far, err := net.Dial("tcp", address)
	if err != nil {
		near.Close()
		return
	}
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
				<-cut.healed
			} else if cut != nil && cut.member == receiver {
				<-cut.healed
			}
			if err == nil {
				_, err = to.Write(chunk[:n])
			}
			if err != nil {
				return
			}
		}
	}
	go carry(far, near)
	carry(near, far)
}

func (l *links) isolate(t *testing.T, member *harness.Server, id uint64) (heal func()) {
	cut := &isolation{member: member, id: fmt.Sprintf("%x", id), healed: make(chan struct{})}
	l.cut.Store(cut)
	harness.Await(t, "a peer connection of "+member.Name, cut.held.Load)
	return func() { close(cut.healed) }
}
