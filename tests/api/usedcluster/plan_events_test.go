package usedcluster

// Plans the events of daily operation, which happen before, during and after a migration.

import (
	"fmt"
	"slices"
	"time"
)

// event plans one event of any kind. A member that it starts gets the setup.
func (p *planner) event(s setup) {
	strict, lenient := p.strictAndLenient()
	p.choose(
		option{4, true, p.changeData},
		option{7, true, func() { p.changeMembers(s) }},
		option{2, true, p.restart},
		option{1, p.etcd.snapshotCount != 0, p.churn},
		option{2, len(p.dispensable()) > 0, p.catchUp},
		option{10, strict != nil && s.program == chorad, func() { p.outgrowLimit(strict, lenient, s) }},
	)
}

// quietEvent plans an event that neither changes the members nor makes one need a snapshot.
func (p *planner) quietEvent() { pick(p, p.changeData, p.changeData, p.restart)() }

func (p *planner) changeData() {
	p.choose(
		option{2, true, p.serve},
		option{3, true, p.changeUsers},
		option{3, !p.alarm, func() { p.add((*lab).changeLeases, "grant and revoke leases") }},
		option{2, !p.alarm, func() {
			physical := p.oneIn(2)
			p.add(func(l *lab) { l.compact(physical) }, "compact (physical: %v)", physical)
		}},
		option{1, true, func() {
			name := p.where(isRunningVoter)[0].name
			p.add(func(l *lab) { l.defragment(name) }, "defragment %s", name)
		}},
		option{1, !p.alarm, func() { p.alarm = true; p.add((*lab).raiseAlarm, "raise NOSPACE") }},
		option{9, p.alarm, func() { p.alarm = false; p.add((*lab).disarm, "disarm NOSPACE") }},
		option{2, !p.auth, func() { p.auth = true; p.add((*lab).enableAuth, "enable authentication") }},
		option{1, p.auth, func() { p.auth = false; p.add((*lab).disableAuth, "disable authentication") }},
	)
}

func (p *planner) changeUsers() {
	p.add((*lab).changeUsers, "change users and roles")
	if p.etcd.program == etcd34 && !p.migrated && p.count(runsEtcd) == 0 && p.count(isAbsent) > 0 {
		p.amend(func(*lab) {}, ", while only an absent member keeps the version at 3.4")
	}
}

// serve lets time pass, which for a cluster is writes.
func (p *planner) serve() {
	count := 1 + p.IntN(80)
	p.add(func(l *lab) {
		for range count {
			l.write(l.anyVoter())
		}
	}, "take %d writes", count)
}

func (p *planner) restart() {
	if p.oneIn(3) {
		signal := p.stopSignal()
		p.add(func(l *lab) { l.restartAll(signal) }, "%v and restart all members", signal)
		return
	}
	m := p.where(isRunning)[0]
	p.restartWith(m, m.setup, p.shortOutage())
}

// switchTo gives a member another program.
func (p *planner) switchTo(m *plannedMember, s setup) {
	p.restartWith(m, p.withinLimits(s), p.anyOutage(m, 6))
}

// restartWith restarts a member with the setup, while the others take writes.
func (p *planner) restartWith(m *plannedMember, s setup, o outage) {
	down := p.describe(m, o)
	m.setup = s
	if s.program == chorad && p.oneIn(5) {
		delay := time.Duration(p.IntN(60)) * time.Millisecond
		p.add(func(l *lab) { l.restartTwice(m.name, o, s, delay) }, "%s, start it with %v, kill it after %v, and start it again", down, s, delay)
		return
	}
	p.add(func(l *lab) { l.restart(m.name, o, s) }, "%s, and start it with %v", down, s)
}

func (p *planner) churn() {
	p.cost += p.etcd.retainedEntries() / entriesPerStep
	p.add((*lab).churn, "append entries until every member has released the start of its log")
}

func (p *planner) catchUp() {
	m := p.dispensable()[0]
	p.restartWith(m, m.setup, p.longOutage(m))
}

func (p *planner) shortOutage() outage { return outage{signal: p.stopSignal()} }

// longOutage makes a member need a snapshot, if possible from a leader of the other kind.
func (p *planner) longOutage(m *plannedMember) outage {
	senders := p.where(func(o *plannedMember) bool { return o != m && isRunningVoter(o) })
	sender := senders[max(0, slices.IndexFunc(senders, func(o *plannedMember) bool { return runsEtcd(o) != runsEtcd(m) }))]
	if sender.snapshotCount == 0 {
		p.restartWith(sender, setup{sender.program, 40, sender.maxLearners}, p.shortOutage())
	}
	p.cost += sender.retainedEntries() / entriesPerStep
	return outage{p.stopSignal(), sender.name}
}

// anyOutage is long in one of n cases, if the quorum does not need the member.
func (p *planner) anyOutage(m *plannedMember, n int) outage {
	if slices.Contains(p.dispensable(), m) && p.oneIn(n) {
		return p.longOutage(m)
	}
	return p.shortOutage()
}

func (p *planner) describe(m *plannedMember, o outage) string {
	text := fmt.Sprintf("%v %s (%v)", o.signal, m.name, m.program)
	if i := slices.Index(names(p.members), o.sender); i >= 0 {
		text += fmt.Sprintf(", write until it needs a snapshot from %s (%v)", o.sender, p.members[i].program)
	}
	return text
}
