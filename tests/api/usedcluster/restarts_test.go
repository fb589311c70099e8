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

func (l *lab) restart(name string, signal stopSignal, s setup) {
	h := l.host(name)
	l.stopUnderWrites(h, signal)
	h.setup = s
	l.start(h)
}

// restartTwice interrupts the first startup, and perhaps an import.
func (l *lab) restartTwice(name string, signal stopSignal, s setup, delay time.Duration) {
	h := l.host(name)
	l.stopUnderWrites(h, signal)
	l.launch(h, s)
	time.Sleep(delay)
	l.stop(kill, h)
	l.start(h)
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
		l.restart(name, terminate, s)
	}
	l.awaitVersion(s.minor)
}

// catchUp stops a member until the sender has released the entries that it needs.
func (l *lab) catchUp(name string, signal stopSignal, senderName string) {
	h, sender := l.host(name), l.host(senderName)
	l.lead(sender)
	l.stopUnderWrites(h, signal)
	l.write(sender)
	l.appendEntries(sender, sender.setup.retainedEntries())
	l.lead(sender)
	logged := len(h.Log())
	l.start(h)
	l.write(sender)
	l.checkMember(h)
	l.countSnapshot(h, logged, "lagging")
}

// countSnapshot counts a snapshot that the member has logged after the offset. The plan cannot
// force one, because an election may change the sender.
func (l *lab) countSnapshot(h *host, offset int, state string) {
	if !strings.Contains(h.Log()[offset:], `"applying snapshot"`) {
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
