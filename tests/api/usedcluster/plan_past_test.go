package usedcluster

// Plans what happens to an etcd cluster before it meets chorad.

import "slices"

func (p *planner) past() {
	p.etcd = setup{snapshotCount: pick(p, 0, 0, 10, 10, 40, 150), maxLearners: 1}
	p.useEtcd(pick(p, etcd34, etcd34, etcd34, etcd350, etcd3516, etcd3516, etcd3516, etcd35, etcd36, etcd36, etcd37, etcd37))
	// The flag exists since 3.6, and never changes later: etcd applies it to old entries too, so a
	// new member with a higher limit would add a learner that the others have refused.
	if p.etcd.minor >= 6 {
		p.etcd.maxLearners = pick(p, 1, 2, 2, highestLimit)
	}
	p.unequalLimits = p.etcd.maxLearners > 1 || p.oneIn(2)
	for range pick(p, 1, 1, 3) {
		p.newMember(p.etcd)
	}
	founders, etcd := names(p.members), p.etcd
	s := site{pick(p, plainClients, plainClients, passwordClients, certificateClients), pick(p, plainPeers, certificatePeers),
		pick(p, walsInside, walsInside, walsSeparate, walsMixed)}
	p.add(func(l *lab) { l.build(s); l.found(founders, etcd) }, "found a cluster of %v with %v; %s; %s; %s", founders, etcd, s.clients, s.peers, s.wals)
	p.changeData()

	size := pick(p, 1, 1, 2, 3, 3, 3)
	for range 4 + p.IntN(7) {
		p.choose(
			option{6, true, func() { p.event(p.etcd) }},
			option{3, p.count(isVoter) < size, func() { p.grow(p.etcd) }},
			option{1, p.canUpgrade(), p.upgrade},
			option{1, true, func() { p.restore(p.etcd.program, p.etcd) }},
			option{1, true, p.forceNewCluster},
		)
	}
	for p.count(isVoter) < size {
		p.grow(p.etcd)
	}
}

func (p *planner) canUpgrade() bool {
	if p.etcd.program == etcd36 {
		return !p.refusedUpdate && (!p.v2Entries || p.etcd.snapshotCount != 0)
	}
	return p.etcd.program != etcd37
}

func (p *planner) upgrade() {
	p.endAbsences(p.etcd)
	next := pick(p, upgrades[p.etcd.program]...)
	if next == etcd37 && p.v2Entries {
		p.churn()
	}
	// 3.5.0 reads the members from the database, and so revives the zombies (etcd's bug 13348).
	if next == etcd350 && p.zombies {
		next = etcd3516
	}
	p.useEtcd(next)
	for _, m := range p.members {
		m.setup = p.etcd
	}
	order, etcd := names(p.where(isRunning)), p.etcd
	p.add(func(l *lab) { l.upgrade(order, etcd) }, "upgrade %v to %v", order, etcd)
}

// restore replaces the cluster by one from a snapshot. It reuses the hosts of some voters.
func (p *planner) restore(tool *program, s setup) {
	size, voters := pick(p, 1, 3), p.where(isRunningVoter)
	source := voters[0].name
	p.members = voters[:min(size, p.IntN(len(voters)+1))]
	for len(p.members) < size {
		p.newMember(s)
	}
	for _, m := range p.members {
		m.setup = s
	}
	p.etcdRefusedLearner = false
	p.zombies = p.zombies || tool == etcd34
	hosts := names(p.members)
	p.add(func(l *lab) { l.restore(source, hosts, tool, s) },
		"save a snapshot from %s, restore it with %s on %v, and start %v", source, tool.restorer, hosts, s)
}

func (p *planner) forceNewCluster() {
	survivor, signal := p.where(isRunningVoter)[0], p.stopSignal()
	p.members = slices.DeleteFunc(p.members, func(m *plannedMember) bool { return m != survivor })
	p.add(func(l *lab) { l.forceNewCluster(survivor.name, signal) },
		"%v all members, and start %s with --force-new-cluster", signal, survivor.name)
}
