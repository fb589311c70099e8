package usedcluster

// The planner turns a seed into steps. It starts no process, and tracks only what it needs to
// choose steps that are possible.

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

type step struct {
	text string
	run  func(*lab)
}

type plan struct {
	seed  uint64
	steps []step
	// releaseOnly is set if the plan needs etcd 3.5.0, or waits for a minute.
	releaseOnly bool
}

type role int

const (
	voter role = iota
	learner
	absentLearner // added, but never started
)

type plannedMember struct {
	name string
	role role
	setup
}

type planner struct {
	plan
	*rand.Rand
	members []*plannedMember
	named   int   // the number of host names that are used up
	etcd    setup // of the cluster's etcd members
	alarm   bool
	auth    bool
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

func isVoter(m *plannedMember) bool   { return m.role == voter }
func isLearner(m *plannedMember) bool { return m.role != voter }
func isAbsent(m *plannedMember) bool  { return m.role == absentLearner }
func isStarted(m *plannedMember) bool { return !isAbsent(m) }
func runsEtcd(m *plannedMember) bool  { return isStarted(m) && m.program != chorad }

func (p *planner) count(matches func(*plannedMember) bool) int { return len(p.where(matches)) }

func (p *planner) nextName() string { return fmt.Sprint("m", p.named+1) }

func (p *planner) newMember(role role, s setup) *plannedMember {
	m := &plannedMember{p.nextName(), role, s}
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
	p.etcd.program = etcd
	p.v2Entries = p.v2Entries || etcd.minor < 6
	p.releaseOnly = p.releaseOnly || etcd == etcd350
}

// choradSetup has etcd's settings, as the manual says.
func (p *planner) choradSetup() setup { return setup{chorad, p.etcd.snapshotCount, p.etcd.maxLearners} }

func (p *planner) stopSignal() stopSignal { return pick(p, terminate, kill) }
