package main

// Defines the fleet workloads: agents that each have their own client, on three members.
// A run has four phases: the start of all agents, a rolling restart, a leader kill and a
// crash of all members. After the start, it also measures the members at rest.

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	defaultFleetAgents = 5000
	shutdownLimit      = 10 * time.Second // from SIGTERM to SIGKILL, in the rolling restart
)

type fleetOptions struct {
	agents    int
	reserveMB int
	ttl       time.Duration
	interval  time.Duration // between an agent's heartbeats
	outage    time.Duration // from a kill to the restart
	pause     time.Duration // between two members of the rolling restart
	limit     time.Duration // of each phase
	sources   []string      // the agents' addresses, in turn; empty for the default one
}

func (o *fleetOptions) flags() {
	flag.IntVar(&o.agents, "agents", 0, "agents of the fleet")
	flag.IntVar(&o.reserveMB, "reserve", 4000, "the fleet stops if less memory is available, in MB")
}

// setDefaults completes the options after the flags are parsed.
func (o *fleetOptions) setDefaults(common overloadOptions) {
	o.ttl, o.limit = 30*time.Second, cmp.Or(common.duration, 4*time.Minute)
	o.interval, o.outage, o.pause = 10*time.Second, 3*time.Second, 5*time.Second
	if common.short {
		o.interval, o.outage, o.pause = o.interval/10, o.outage/10, o.pause/10
		o.agents = cmp.Or(o.agents, 100)
	}
	o.agents = cmp.Or(o.agents, defaultFleetAgents)
}

// check refuses a fleet that a member could not accept with this limit of open files.
// chorad keeps up to a quarter of the limit, and 150 more, for its files and peers.
func (o fleetOptions) check(fileLimit int) error {
	if o.agents < 1 {
		return errors.New("--agents needs a number above 0")
	}
	if need := (o.agents + 200) * 4 / 3; need > fileLimit {
		return fmt.Errorf("%s agents need a limit of %s open files for each member, but the limit is %s; "+
			"raise `ulimit -Hn`, or lower --agents", amount(o.agents), amount(need), amount(fileLimit))
	}
	return nil
}

func isFleet(w work) bool { return w.group == "fleet" }

func (b *bench) runsFleet() bool { return slices.ContainsFunc(b.works, isFleet) }

func fleetWorks() []work {
	all := []work{
		{name: "fleet-tls", heading: "with mutual TLS", tls: true},
		{name: "fleet-plain", heading: "without TLS"},
	}
	for i := range all {
		w := &all[i]
		w.group, w.asked, w.members = "fleet", true, 3
		w.run = func(ctx context.Context, b *bench, s *server) (samples, error) {
			return nil, b.recordFleet(ctx, w.name, s)
		}
	}
	return all
}

// A fleetRun has the results of one repetition. It lacks the phases after one that failed.
type fleetRun struct {
	phases []phaseResult
	idle   memberUsage // before the agents start
	rest   memberUsage
	// The CPU that the busiest member uses at rest.
	restCores float64
}

// recordFleet runs one repetition. Only a failure of chorad changes the exit status.
func (b *bench) recordFleet(ctx context.Context, name string, s *server) error {
	// This limit only ends a run in which an agent process no longer responds.
	limited, cancel := context.WithTimeout(ctx, time.Duration(len(fleetPhases)+1)*b.fleet.limit+time.Minute)
	defer cancel()
	f := newFleet(limited, b.fleet, s)
	defer f.close()
	run, err := f.run(limited, func(title string, r phaseResult) {
		b.say("%s %s: %s: %s", name, s.program, title, r)
	})
	column := name + " " + s.program
	b.fleetRuns[column] = append(b.fleetRuns[column], run)
	if err != nil && ctx.Err() == nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		repetition := len(b.fleetRuns[column])
		b.note(s.program, fmt.Sprint(name, repetition-1),
			fmt.Sprintf("failed in repetition %d of %s: %s", repetition, name, reason))
	}
	if s.program != "chorad" {
		return nil
	}
	return err
}

// A fleet is the members and the agents of one run.
type fleet struct {
	fleetOptions
	lifetime  context.Context // its end kills the agents at once
	cluster   *server
	meter     *memberMeter
	processes []*agentProcess
	faultTime time.Time // when the agents were started, or a member was last signalled
}

func newFleet(lifetime context.Context, o fleetOptions, s *server) *fleet {
	return &fleet{fleetOptions: o, lifetime: lifetime, cluster: s, meter: newMemberMeter(s.members())}
}

// closeAgents kills the agents and ends the meter.
func (f *fleet) closeAgents() {
	f.meter.close()
	for _, p := range f.processes {
		p.kill()
	}
}

// close also kills the members, whose data is no longer needed.
func (f *fleet) close() {
	f.closeAgents()
	for _, m := range f.cluster.members() {
		if m.cmd != nil {
			m.kill()
		}
	}
}

// A fleetPhase begins with its fault, which returns once all members are running again.
type fleetPhase struct {
	title string
	fault func(*fleet, context.Context) error
}

var fleetPhases = []fleetPhase{
	{"start", (*fleet).startAgents},
	{"rolling restart", (*fleet).restartInTurn},
	{"leader kill", (*fleet).killLeader},
	{"crash of all members", (*fleet).killAll},
}

func (f *fleet) run(ctx context.Context, progress func(string, phaseResult)) (run fleetRun, err error) {
	if run.idle, err = f.meter.usage(); err != nil {
		return run, err
	}
	for i, phase := range fleetPhases {
		result, err := f.measure(ctx, phase)
		if err == nil || errors.Is(err, errPhaseLimit) {
			run.phases = append(run.phases, result)
			progress(phase.title, result)
		}
		if err == nil && i == 0 {
			run.rest, run.restCores, err = f.measureRest(ctx)
		}
		if err != nil {
			return run, fmt.Errorf("%s: %w", phase.title, err)
		}
	}
	return run, nil
}

func (f *fleet) restartInTurn(ctx context.Context) error {
	members := f.cluster.members()
	for i, m := range members {
		f.faultTime = time.Now()
		_ = m.cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-m.exited:
		case <-time.After(shutdownLimit):
		case <-ctx.Done():
		}
		m.kill()
		err := f.meter.relaunch(m)
		if err == nil && i < len(members)-1 {
			if err = m.ready(ctx, time.Now().Add(f.limit)); err == nil {
				err = sleepUntil(ctx, time.Now().Add(f.pause))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) killLeader(ctx context.Context) error {
	leader, err := leaderOf(ctx, f.cluster)
	if err != nil {
		return err
	}
	return f.crash(ctx, leader)
}

func (f *fleet) killAll(ctx context.Context) error {
	return f.crash(ctx, f.cluster.members()...)
}

// crash kills the members at once, and restarts them after the outage.
func (f *fleet) crash(ctx context.Context, members ...*server) error {
	f.faultTime = time.Now()
	for _, m := range members {
		_ = m.cmd.Process.Kill()
	}
	err := sleepUntil(ctx, f.faultTime.Add(f.outage))
	for _, m := range members {
		<-m.exited
		if err == nil {
			err = f.meter.relaunch(m)
		}
	}
	return err
}
