package usedcluster

// The planner turns a seed into steps. It starts no process, and tracks only what it needs to
// choose steps that are possible.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

type step struct {
	text string
	run  func(*lab)
}

type plan struct {
	seed  uint64
	steps []step
	cost  int // an estimate of the CPU time, in usual steps
	// releaseOnly is set if the plan needs etcd 3.5.0, or waits for a minute.
	releaseOnly bool
}

// entriesPerStep is the number of appended entries that cost about as much CPU time as a usual step.
const entriesPerStep = 300

type state int

const (
	running   state = iota
	unstarted       // added, but never started
	dead
)

type plannedMember struct {
	name    string
	learner bool
	state   state
	setup
	// neededLimit is the lowest --max-learners that accepts the learner, if etcd has proposed it.
	neededLimit int
}

type planner struct {
	plan
	*rand.Rand
	members []*plannedMember
	named   int   // the number of host names that are used up
	etcd    setup // of the cluster's etcd members
	alarm   bool
	auth    bool
	// migrated is set while the cluster has only chorad members, and the version 3.7.
	migrated bool
	// unequalLimits lets each chorad member draw its own --max-learners.
	unequalLimits bool
	// etcdRefusedLearner is set once the log has a learner that exceeded etcd's --max-learners.
	etcdRefusedLearner bool
	// zombies is set once etcd 3.4 has restored a snapshot, which keeps the old members in the database.
	zombies bool
	// refusedUpdate is set once the log has a refused change of a peer URL. etcd 3.7 applies such
	// an entry to its member list when it restarts, so a plan has only one of the two.
	refusedUpdate bool
	// v2Entries is set once etcd 3.4 or 3.5 has written v2 requests to the log. etcd 3.7 panics on
	// them, so an upgrade needs a Raft snapshot first.
	v2Entries bool
}

func newPlan(seed uint64) plan {
	p := &planner{plan: plan{seed: seed}, Rand: rand.New(rand.NewPCG(seed, 0))}
	p.past()
	p.routes()
	return p.plan
}

func (p *planner) add(run func(*lab), format string, args ...any) {
	p.steps = append(p.steps, step{fmt.Sprintf(format, args...), run})
	p.cost++
}

// amend appends to the last step.
func (p *planner) amend(more func(*lab), format string, args ...any) {
	last := &p.steps[len(p.steps)-1]
	run := last.run
	*last = step{last.text + fmt.Sprintf(format, args...), func(l *lab) { run(l); more(l) }}
}

func (p plan) String() string {
	var text strings.Builder
	for _, s := range p.steps {
		text.WriteString(s.text + "\n")
	}
	return text.String()
}

func (p *planner) oneIn(n int) bool { return p.IntN(n) == 0 }

func pick[T any](p *planner, from ...T) T { return from[p.IntN(len(from))] }

// option is one way to continue a plan. Its weight is relative to the other possible options.
type option struct {
	weight   int
	possible bool
	plan     func()
}

func (p *planner) choose(options ...option) {
	var lots []func()
	for _, o := range options {
		if o.possible {
			lots = append(lots, slices.Repeat([]func(){o.plan}, o.weight)...)
		}
	}
	pick(p, lots...)()
}

// where returns the members that match, in random order.
func (p *planner) where(matches func(*plannedMember) bool) []*plannedMember {
	found := slices.DeleteFunc(slices.Clone(p.members), func(m *plannedMember) bool { return !matches(m) })
	p.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	return found
}

func isVoter(m *plannedMember) bool        { return !m.learner }
func isLearner(m *plannedMember) bool      { return m.learner }
func isRunning(m *plannedMember) bool      { return m.state == running }
func isDead(m *plannedMember) bool         { return m.state == dead }
func isAbsent(m *plannedMember) bool       { return !isRunning(m) }
func isRunningVoter(m *plannedMember) bool { return isRunning(m) && isVoter(m) }
func hasChorad(m *plannedMember) bool      { return m.program == chorad }
func hasEtcd(m *plannedMember) bool        { return m.state != unstarted && !hasChorad(m) }
func runsEtcd(m *plannedMember) bool       { return isRunning(m) && hasEtcd(m) }

func (p *planner) count(matches func(*plannedMember) bool) int { return len(p.where(matches)) }

func (p *planner) nextName() string { return fmt.Sprint("m", p.named+1) }

// newMember returns a running voter.
func (p *planner) newMember(s setup) *plannedMember {
	m := &plannedMember{name: p.nextName(), setup: s}
	p.named++
	p.members = append(p.members, m)
	return m
}

func names(members []*plannedMember) []string {
	var all []string
	for _, m := range members {
		all = append(all, m.name)
	}
	return all
}

// useEtcd makes the program that of the cluster's etcd members.
func (p *planner) useEtcd(etcd *program) {
	p.etcd.program, p.migrated = etcd, false
	p.v2Entries = p.v2Entries || etcd.minor < 6
	p.releaseOnly = p.releaseOnly || etcd == etcd350
}

// choradSetup has etcd's settings, as the manual says, but perhaps another limit on learners.
func (p *planner) choradSetup() setup {
	s := setup{chorad, p.etcd.snapshotCount, p.etcd.maxLearners}
	if p.unequalLimits {
		s.maxLearners = 1 + p.IntN(highestLimit)
	}
	return p.withinLimits(s)
}

func (p *planner) stopSignal() stopSignal { return pick(p, terminate, kill) }
