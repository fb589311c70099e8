package usedcluster

// Plans changes of the membership, and members that are absent. The running voters are a quorum
// after every step.

import "slices"

const maxVoters = 4

// hasQuorumWith reports whether a quorum runs after the numbers of running and of all voters have changed.
func (p *planner) hasQuorumWith(running, all int) bool {
	return p.count(isRunningVoter)+running > (p.count(isVoter)+all)/2
}

// dispensable returns the running members that the quorum does not need.
func (p *planner) dispensable() []*plannedMember {
	spare := p.hasQuorumWith(-1, 0)
	return p.where(func(m *plannedMember) bool { return isRunning(m) && (m.learner || spare) })
}

func (p *planner) changeMembers(s setup) {
	p.choose(
		option{2, p.count(isVoter) < maxVoters, func() { p.grow(s) }},
		option{2, len(p.accepting()) > 0, func() { p.addLearner(p.accepting()[0]) }},
		option{2, true, p.loseMember},
		option{2, p.count(isAbsent) > 0, func() { p.bringIn(p.where(isAbsent)[0], s) }},
		option{1, p.count(isAbsent) > 0, func() { p.remove(p.where(isAbsent)[0]) }},
		option{1, p.count(isLearner) > 0, func() { p.remove(p.where(isLearner)[0]) }},
		option{2, p.hasQuorumWith(-1, -1), func() { p.remove(p.where(isRunningVoter)[0]) }},
		option{2, true, p.changePeerURL},
		option{3, true, p.refusedChange},
	)
}

// grow adds a voter, usually through a learner.
func (p *planner) grow(s setup) {
	if p.oneIn(5) {
		name, via := p.nextName(), p.where(isRunningVoter)[0].name
		s = p.forJoining(s)
		p.newMember(s)
		p.add(func(l *lab) { l.addMember(name, false, via); l.join(name, s) }, "add %s as a voter, and start it with %v", name, s)
		return
	}
	if p.count(isLearner) == 0 {
		p.addLearner(p.accepting()[0])
	}
	m := p.where(isLearner)[0]
	if isAbsent(m) {
		p.bringIn(m, s)
	}
	if p.oneIn(3) {
		pick(p, p.quietEvent, p.refusedChange)()
	}
	m.learner = false
	p.add(func(l *lab) { l.promote(l.host(m.name), l.anyVoter()) }, "promote %s", m.name)
}

// loseMember plans one more absent member, if the quorum and the limit on learners allow it.
func (p *planner) loseMember() {
	p.choose(
		option{12, len(p.dispensable()) > 0, func() {
			m, signal := p.dispensable()[0], p.stopSignal()
			m.state = dead
			p.add(func(l *lab) { l.stopUnderWrites(l.host(m.name), signal) }, "%v %s (%v), and leave it dead", signal, m.name, m.program)
		}},
		option{6, p.count(isVoter) < maxVoters && p.hasQuorumWith(0, 1), func() {
			via, m := p.where(isRunningVoter)[0].name, p.newMember(setup{})
			m.state = unstarted
			p.add(func(l *lab) { l.addMember(m.name, false, via) }, "add %s as a voter, and leave it unstarted", m.name)
		}},
		option{4, len(p.accepting()) > 0, func() { p.addLearner(p.accepting()[0]) }},
		option{1, true, func() {}},
	)
}

// bringIn starts an absent member. A dead one returns as it was, or switches to chorad.
func (p *planner) bringIn(m *plannedMember, s setup) {
	if m.state == unstarted {
		s = p.forJoining(s)
		p.add(func(l *lab) { l.join(m.name, s) }, "start %s with %v", m.name, s)
	} else {
		if s = p.withinLimits(s); s.program != chorad || p.oneIn(2) {
			s = m.setup
		}
		p.add(func(l *lab) { l.resume(l.host(m.name), s) }, "revive %s with %v", m.name, s)
	}
	m.state, m.setup = running, s
}

// endAbsences lets the cluster version rise, which needs a response from every member.
func (p *planner) endAbsences(s setup) {
	for _, m := range p.where(isAbsent) {
		if p.oneIn(2) {
			p.remove(m)
		} else {
			p.bringIn(m, s)
		}
	}
}

func (p *planner) forget(m *plannedMember) {
	p.members = slices.DeleteFunc(p.members, func(o *plannedMember) bool { return o == m })
}

func (p *planner) remove(m *plannedMember) {
	p.forget(m)
	p.add(func(l *lab) { l.remove(m.name) }, "remove %s", m.name)
}

func (p *planner) changePeerURL() {
	m := pick(p, p.members...)
	buggy := p.count(func(o *plannedMember) bool { return hasEtcd(o) && o.updatePromotes }) > 0
	if m.learner && buggy {
		// etcd now disagrees with itself, and can never promote the learner. The entry stays in the WAL.
		p.forget(m)
		p.add(func(l *lab) { l.updatePeerURL(m.name); l.remove(m.name) }, "change the peer URL of the learner %s, and remove it", m.name)
		return
	}
	p.add(func(l *lab) { l.move(m.name) }, "change the peer URL of %s", m.name)
}

// refusedChange plans a change that is committed, and that each member refuses when it applies it.
func (p *planner) refusedChange() {
	two := names(p.where(func(*plannedMember) bool { return true }))
	p.choose(
		option{6, len(p.refusing()) > 0, func() { p.refuseLearner(p.refusing()[0]) }},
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
