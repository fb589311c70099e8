package usedcluster

// Plans additions of learners while --max-learners differs between the members.
//
// An etcd member judges every addition by its own limit. A chorad member judges by the limit of the
// member that proposed it, or by its own if that was etcd. A plan keeps these judgments equal, also for
// members that replay the log later. Only outgrowLimit lets one chorad member disagree with etcd.

import "slices"

const highestLimit = 3

// limits returns all that apply to an addition through the voter.
func (p *planner) limits(via *plannedMember) []int {
	all := []int{via.maxLearners}
	if !p.migrated {
		all = append(all, p.etcd.maxLearners)
	}
	if hasEtcd(via) && p.etcd.minor >= 6 {
		for _, m := range p.where(hasChorad) {
			all = append(all, m.maxLearners)
		}
	}
	return all
}

// accepting returns the voters through which every member accepts one more learner.
func (p *planner) accepting() []*plannedMember {
	return p.where(func(m *plannedMember) bool { return isRunningVoter(m) && p.count(isLearner) < slices.Min(p.limits(m)) })
}

// refusing returns the voters through which every member refuses one more learner.
func (p *planner) refusing() []*plannedMember {
	return p.where(func(m *plannedMember) bool { return isRunningVoter(m) && p.count(isLearner) >= slices.Max(p.limits(m)) })
}

func (p *planner) addLearner(via *plannedMember) *plannedMember {
	m := p.newMember(setup{})
	m.learner, m.state = true, unstarted
	if hasEtcd(via) {
		m.neededLimit = p.count(isLearner)
	}
	p.add(func(l *lab) { l.addMember(m.name, true, via.name) }, "add %s as a learner through %s", m.name, via.name)
	return m
}

func (p *planner) refuseLearner(via *plannedMember) {
	next := p.nextName()
	p.etcdRefusedLearner = p.etcdRefusedLearner || hasEtcd(via) && p.etcd.minor >= 6
	p.add(func(l *lab) { l.refuseLearner(next, via.name) }, "ask %s to add %s as one learner too many", via.name, next)
}

// withinLimits changes chorad's limit so that it judges etcd's entries as etcd did. It may still refuse a
// learner that has started since, because the entry of that startup adds the learner after all.
func (p *planner) withinLimits(s setup) setup {
	if s.program != chorad {
		return s
	}
	if p.etcdRefusedLearner {
		s.maxLearners = min(s.maxLearners, p.etcd.maxLearners)
	}
	for _, m := range p.members {
		if m.state == unstarted {
			s.maxLearners = max(s.maxLearners, m.neededLimit)
		}
	}
	return s
}

// forJoining also raises the limit to the number of learners, or the new member would refuse to start.
func (p *planner) forJoining(s setup) setup {
	s = p.withinLimits(s)
	s.maxLearners = max(s.maxLearners, p.count(isLearner))
	return s
}

func withLimit(s setup, limit int) setup {
	s.maxLearners = limit
	return s
}

// strictAndLenient returns a chorad member that can run with a limit of 1, and another voter that can
// add a second learner. They are nil if there is no such pair.
func (p *planner) strictAndLenient() (strict, lenient *plannedMember) {
	boundByEtcd := !p.migrated || p.etcdRefusedLearner
	if !p.unequalLimits || p.count(isDead) > 0 || p.count(isLearner) > 1 || boundByEtcd && p.etcd.maxLearners == 1 ||
		p.withinLimits(setup{chorad, 0, 1}).maxLearners > 1 {
		return nil, nil
	}
	// etcd comes first, because that is the rarer case.
	for _, lenient := range append(p.where(func(m *plannedMember) bool { return isVoter(m) && runsEtcd(m) }), p.where(isRunningVoter)...) {
		candidates := p.where(isRunning)
		if hasEtcd(lenient) {
			candidates = p.dispensable() // because it may exit
		}
		for _, strict := range candidates {
			if strict != lenient && hasChorad(strict) {
				return strict, lenient
			}
		}
	}
	return nil, nil
}

// outgrowLimit adds a learner beyond the limit of the strict member. Before the learner starts, that
// member may save a Raft snapshot, and restart.
func (p *planner) outgrowLimit(strict, lenient *plannedMember, s setup) {
	for _, m := range p.where(hasChorad) {
		if m == strict {
			p.restartWith(m, setup{chorad, pick(p, m.snapshotCount, 10, 40), 1}, p.shortOutage())
		} else if m.maxLearners == 1 && (m == lenient || hasEtcd(lenient)) {
			p.restartWith(m, withLimit(m.setup, 2), p.shortOutage())
		}
	}
	if p.count(isLearner) == 0 {
		p.addLearner(lenient)
	}
	extra := p.addLearner(lenient)
	if hasEtcd(lenient) {
		p.amend(func(l *lab) { l.host(strict.name).overlooks = l.host(extra.name) }, ", which %s may overlook", strict.name)
	} else {
		p.amend(func(*lab) {}, ", beyond the limit of %s", strict.name)
	}
	if p.oneIn(3) {
		p.changeData()
	}
	restarts := !p.oneIn(4)
	if strict.snapshotCount != 0 {
		p.add(func(l *lab) { l.awaitRaftSnapshot(strict.name) }, "append entries until %s has saved a Raft snapshot", strict.name)
	}
	if restarts {
		p.restartWith(strict, strict.setup, p.shortOutage())
	}
	if hasEtcd(lenient) {
		p.startOverlooked(extra, strict, lenient, s, restarts && strict.snapshotCount != 0)
	} else {
		p.bringIn(extra, s)
	}
}

// startOverlooked starts a learner that the strict member has refused. That member must add it after
// all. If it has forgotten the refusal, it may exit instead, and is removed.
func (p *planner) startOverlooked(m, strict, leader *plannedMember, s setup, forgotten bool) {
	s, promote := p.forJoining(s), p.count(isVoter) < maxVoters && !p.oneIn(3)
	m.state, m.setup, m.learner = running, s, !promote
	outcome := "must list it"
	if forgotten {
		outcome = "must list it or exit"
	}
	p.add(func(l *lab) { l.joinOverlooked(m.name, s, promote, strict.name, leader.name, forgotten) },
		"start %s with %v (promote it: %v); %s %s", m.name, s, promote, strict.name, outcome)
	if forgotten {
		p.remove(strict)
	}
}
