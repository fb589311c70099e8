package usedcluster

// Plans the events of daily operation, which happen before, during and after a migration.

import (
	"slices"
	"time"
)

const maxVoters = 4

// event plans one event of any kind. A member that it starts gets the setup.
func (p *planner) event(s setup) {
	p.choose(
		option{4, true, p.changeData},
		option{6, true, func() { p.changeMembers(s) }},
		option{2, true, p.restart},
		option{1, p.etcd.snapshotCount != 0, p.churn},
		option{2, len(p.canLag()) > 0, func() { p.catchUp(p.canLag()[0]) }},
	)
}

// quietEvent plans an event that neither changes the members nor makes one need a snapshot.
func (p *planner) quietEvent() { pick(p, p.changeData, p.changeData, p.restart)() }

func (p *planner) changeData() {
	p.choose(
		option{2, true, p.serve},
		option{3, p.canAddUsers(), func() { p.add((*lab).changeUsers, "change users and roles") }},
		option{3, !p.alarm, func() { p.add((*lab).changeLeases, "grant and revoke leases") }},
		option{2, !p.alarm, func() {
			physical := p.oneIn(2)
			p.add(func(l *lab) { l.compact(physical) }, "compact (physical: %v)", physical)
		}},
		option{1, true, func() {
			name := p.where(isVoter)[0].name
			p.add(func(l *lab) { l.defragment(name) }, "defragment %s", name)
		}},
		option{1, !p.alarm, func() { p.alarm = true; p.add((*lab).raiseAlarm, "raise NOSPACE") }},
		option{9, p.alarm, func() { p.alarm = false; p.add((*lab).disarm, "disarm NOSPACE") }},
		option{2, !p.auth && p.canAddUsers(), func() { p.auth = true; p.add((*lab).enableAuth, "enable authentication") }},
		option{1, p.auth, func() { p.auth = false; p.add((*lab).disableAuth, "disable authentication") }},
	)
}

// canAddUsers is false while chorad must assume etcd 3.4, and no voter runs etcd.
func (p *planner) canAddUsers() bool {
	return p.etcd.program != etcd34 || p.count(runsEtcd)+p.count(isAbsent) == 0 ||
		p.count(func(m *plannedMember) bool { return isVoter(m) && runsEtcd(m) }) > 0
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
	signal := p.stopSignal()
	if p.oneIn(3) {
		p.add(func(l *lab) { l.restartAll(signal) }, "%v and restart all members", signal)
		return
	}
	m := p.where(isStarted)[0]
	p.switchTo(m, m.setup)
}

// switchTo restarts a member with the setup, while the others take writes.
func (p *planner) switchTo(m *plannedMember, s setup) {
	signal := p.stopSignal()
	m.setup = s
	if s.program == chorad && p.oneIn(5) {
		delay := time.Duration(p.IntN(60)) * time.Millisecond
		p.add(func(l *lab) { l.restartTwice(m.name, signal, s, delay) },
			"%v %s, start it with %v, kill it after %v, and start it again", signal, m.name, s, delay)
		return
	}
	p.add(func(l *lab) { l.restart(m.name, signal, s) }, "%v %s, and start it with %v", signal, m.name, s)
}

func (p *planner) churn() {
	p.add((*lab).churn, "append entries until every member has released the start of its log")
}

// canLag returns the members that the quorum does not need.
func (p *planner) canLag() []*plannedMember {
	spare := p.count(isVoter) >= 3
	return p.where(func(m *plannedMember) bool { return m.role == learner || m.role == voter && spare })
}

// catchUp makes a member need a snapshot, if possible from a leader of the other kind.
func (p *planner) catchUp(m *plannedMember) {
	senders := p.where(func(o *plannedMember) bool { return o != m && isVoter(o) })
	sender := senders[max(0, slices.IndexFunc(senders, func(o *plannedMember) bool { return runsEtcd(o) != runsEtcd(m) }))]
	if sender.snapshotCount == 0 {
		p.switchTo(sender, setup{sender.program, 40, sender.maxLearners})
	}
	signal := p.stopSignal()
	p.add(func(l *lab) { l.catchUp(m.name, signal, sender.name) },
		"%v %s (%v), and let it catch up by a snapshot from %s (%v)", signal, m.name, m.program, sender.name, sender.program)
}

func (p *planner) changeMembers(s setup) {
	voters, learners := p.count(isVoter), p.count(isLearner)
	p.choose(
		option{2, voters < maxVoters, func() { p.grow(s) }},
		option{2, learners < p.etcd.maxLearners, func() { p.addLearner() }},
		option{2, p.count(isAbsent) > 0, func() { p.join(p.where(isAbsent)[0], s) }},
		option{1, learners > 0, func() { p.remove(p.where(isLearner)[0]) }},
		option{2, voters > 1, func() { p.remove(p.where(isVoter)[0]) }},
		option{2, true, p.changePeerURL},
		option{3, true, p.refusedChange},
	)
}

// grow adds a voter, usually through a learner.
func (p *planner) grow(s setup) {
	if p.oneIn(5) {
		name := p.newMember(voter, s).name
		p.add(func(l *lab) { l.addMember(name, false); l.join(name, s) }, "add %s as a voter, and start it with %v", name, s)
		return
	}
	if p.count(isLearner) == 0 {
		p.addLearner()
	}
	m := p.where(isLearner)[0]
	if isAbsent(m) {
		p.join(m, s)
	}
	if p.oneIn(3) {
		pick(p, p.quietEvent, p.refusedChange)()
	}
	m.role = voter
	p.add(func(l *lab) { l.promote(m.name) }, "promote %s", m.name)
}

func (p *planner) addLearner() {
	name := p.newMember(absentLearner, setup{}).name
	p.add(func(l *lab) { l.addMember(name, true) }, "add %s as a learner", name)
}

func (p *planner) join(m *plannedMember, s setup) {
	m.role, m.setup = learner, s
	p.add(func(l *lab) { l.join(m.name, s) }, "start %s with %v", m.name, s)
}

func (p *planner) remove(m *plannedMember) {
	p.members = slices.DeleteFunc(p.members, func(o *plannedMember) bool { return o == m })
	p.add(func(l *lab) { l.remove(m.name) }, "remove %s", m.name)
}

// removeAbsent lets the cluster version rise, which needs a response from every member.
func (p *planner) removeAbsent() {
	for _, m := range p.where(isAbsent) {
		p.remove(m)
	}
}

func (p *planner) changePeerURL() {
	m := pick(p, p.members...)
	buggy := p.count(func(o *plannedMember) bool { return runsEtcd(o) && o.updatePromotes }) > 0
	if isLearner(m) && buggy {
		// etcd now disagrees with itself, and can never promote the learner. The entry stays in the WAL.
		p.members = slices.DeleteFunc(p.members, func(o *plannedMember) bool { return o == m })
		p.add(func(l *lab) { l.updatePeerURL(m.name); l.remove(m.name) }, "change the peer URL of the learner %s, and remove it", m.name)
		return
	}
	p.add(func(l *lab) { l.move(m.name) }, "change the peer URL of %s", m.name)
}

// refusedChange plans a change that is committed, and that each member refuses when it applies it.
func (p *planner) refusedChange() {
	next, two := p.nextName(), names(p.where(func(*plannedMember) bool { return true }))
	p.choose(
		option{6, p.count(isLearner) == p.etcd.maxLearners, func() {
			p.add(func(l *lab) { l.refuseLearner(next) }, "ask to add %s as one learner too many", next)
		}},
		option{1, true, func() {
			asLearner := p.oneIn(2)
			p.add(func(l *lab) { l.refuseAdd(two[0], asLearner) }, "ask to add a member with the peer URL of %s (learner: %v)", two[0], asLearner)
		}},
		option{1, len(two) > 1 && p.etcd.program != etcd37, func() {
			p.refusedUpdate = true
			p.add(func(l *lab) { l.refuseUpdate(two[0], two[1]) }, "ask to give %s the peer URL of %s", two[0], two[1])
		}},
		option{1, true, func() { p.add((*lab).refuseRemoval, "ask to remove a removed or unknown member") }},
	)
}
