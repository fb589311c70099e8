package api

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// lossyProxy forwards connections to a member's peer port. While `losing` is set, it
// discards each large message of that member, and then resets the connection.
type lossyProxy struct {
	losing atomic.Bool
	resets atomic.Int64
}

func (p *lossyProxy) carry(near net.Conn, target string) {
	defer near.Close()
	far, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer far.Close()
	go func() {
		_, _ = io.Copy(far, near)
		far.Close()
	}()
	for chunk := make([]byte, 64<<10); err == nil; {
		var n int
		if n, err = far.Read(chunk); p.losing.Load() && n > 4096 {
			_, _ = io.CopyN(io.Discard, far, 4<<20)
			p.losing.Store(false)
			p.resets.Add(1)
			return
		}
		if err == nil {
			_, err = near.Write(chunk[:n])
		}
	}
}

func TestLostProposalsDoNotBlockWrites(t *testing.T) {
	t.Parallel()
	// A request then times out after 15 s.
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--election-timeout=5000"}}, three...)
	member, hidden := cluster.Members[2], harness.FreeAddress(t)
	listener, err := harness.Listen(strings.TrimPrefix(member.PeerURL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var proxy lossyProxy
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			go proxy.carry(near, hidden)
		}
	}()
	member.AddArgs("--listen-peer-urls", "http://"+hidden)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	// One connection has one shard, and therefore one window.
	client := httpClient(t, member)
	lead(t, cluster, cluster.Members[0])
	putOfSize(t, client, 1)

	proxy.losing.Store(true)
	large, cancel := context.WithCancel(t.Context())
	defer cancel()
	var ended atomic.Int64
	for range 3 {
		go func() {
			_, _ = client.Put(large, "large", strings.Repeat("x", 1450000))
			ended.Add(1)
		}()
	}
	if !harness.Eventually(harness.Patience(), func() bool { return proxy.resets.Load() > 0 }) {
		t.Fatal("the proxy lost no proposal")
	}
	// A linearizable read waits until the connection is back.
	if _, err := client.Get(timeout(t), "key"); err != nil {
		t.Fatal(err)
	}
	// If each of these waited for its turn to pass the full window, they would take 20 s.
	for range 40 {
		putOfSize(t, client, 1)
	}
	time.Sleep(100 * time.Millisecond)
	if ended.Load() > 0 {
		t.Error("the small puts waited until the lost ones had timed out")
	}
}
