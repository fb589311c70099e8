package usedcluster

// Restarts members on their directories, with the same or another program.

import (
	"fmt"
	"strings"
	"syscall"
	"time"
)

// stopUnderWrites stops a member. If the others are a quorum, they take writes meanwhile.
func (l *lab) stopUnderWrites(h *host, signal stopSignal) {
	others := without(l.runningVoters(), h)
	// etcd 3.5.0 can lose the entry that it is applying when it is killed (etcd's bug 13766).
	if len(others) < l.quorum() || h.setup.program == etcd350 && signal == kill {
		l.stop(signal, h)
		return
	}
	via := l.oneOf(others)
	h.disconnect()
	time.AfterFunc(time.Duration(l.rng.IntN(3000))*time.Microsecond, func() { _ = h.Signal(syscall.Signal(signal)) })
	for range 5 {
		l.write(via)
	}
	l.stop(signal, h)
	l.write(via)
}

// outage describes how a member stops, and what it misses.
type outage struct {
	signal stopSignal
	// sender is empty, or names the leader, which takes writes until it has released the entries
	// that the member needs.
	sender string
}

func (l *lab) takeDown(h *host, o outage) {
	if o.sender == "" {
		l.stopUnderWrites(h, o.signal)
		return
	}
	l.counts["outages that should end with a snapshot"]++
	sender := l.host(o.sender)
	l.lead(sender)
	l.stopUnderWrites(h, o.signal)
	l.appendEntries(sender, sender.setup.retainedEntries())
	l.write(sender)
	l.lead(sender)
}

// resume starts a member that has missed entries, and waits until it has them.
func (l *lab) resume(h *host, s setup) {
	logged := len(h.Log())
	h.setup = s
	l.start(h)
	l.write(l.anyVoter())
	l.awaitApplied(h)
	l.countSnapshot(h, logged, "lagging")
}

func (l *lab) restart(name string, o outage, s setup) {
	h := l.host(name)
	l.takeDown(h, o)
	l.resume(h, s)
}

// restartTwice interrupts the first startup, and perhaps an import or the installation of a snapshot.
func (l *lab) restartTwice(name string, o outage, s setup, delay time.Duration) {
	h := l.host(name)
	l.takeDown(h, o)
	l.launch(h, s)
	time.Sleep(delay)
	l.stop(kill, h)
	l.resume(h, s)
}

// tryChorad switches a member whose member table disagrees with Raft's configuration. chorad may
// refuse that, but etcd must then start again.
func (l *lab) tryChorad(name string, s setup) {
	h := l.host(name)
	etcd := h.setup
	l.stopUnderWrites(h, terminate)
	l.launch(h, s)
	if h.WaitReady() == nil {
		l.counts["disputed learners that chorad accepted"]++
		return
	}
	if h.Alive() || !strings.Contains(fmt.Sprint(h.ExitError()), "exit status") {
		fail("%v neither serves nor refuses to start:\n%s", h, lastWords(h))
	}
	l.counts["disputed learners that chorad refused"]++
	h.disconnect()
	h.setup = etcd
	l.start(h)
}

func (l *lab) restartAll(signal stopSignal) {
	all := l.running()
	l.stop(signal, all...)
	l.start(all...)
}

func (l *lab) upgrade(order []string, s setup) {
	for _, name := range order {
		l.restart(name, outage{signal: terminate}, s)
	}
	l.awaitVersion(s.minor)
}

// appliedSnapshot is in the log of both servers when they have received a snapshot.
const appliedSnapshot = `"applying snapshot"`

// countSnapshot counts a snapshot that the member has logged after the offset. The plan cannot
// force one, because an election may change the sender.
func (l *lab) countSnapshot(h *host, offset int, state string) {
	if !strings.Contains(h.Log()[offset:], appliedSnapshot) {
		return
	}
	kind := func(h *host) string { return strings.Split(h.setup.name, "-")[0] }
	leader := l.status(h).Leader
	for _, sender := range l.members {
		if sender.id == leader {
			l.counts[fmt.Sprintf("snapshots from %s to a %s %s member", kind(sender), state, kind(h))]++
		}
	}
}
