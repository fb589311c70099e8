package main

// Measures one phase of the fleet, and ends it as soon as its result is certain.
//
// An agent notices a lost lease only when it reaches the cluster again. A phase therefore
// lasts until every agent has completed a heartbeat that it began after the fault. Each
// agent must also be connected to all members, so that no reconnect is left for the next
// phase, and its watch must deliver a new event.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

const fleetPollInterval = 200 * time.Millisecond

var errPhaseLimit = errors.New("the phase exceeded its time limit")

// A phaseResult has its times in seconds.
type phaseResult struct {
	lost, failed    int
	away            int     // agents that were not back at the time limit; `lost` omits their leases
	back99, backAll float64 // from the fault; infinite if too many agents were away
	longestGap      float64
	length          float64
	membersCPU      float64
	reconnectCPU    float64 // of the busiest member, until all agents were connected; 0 if they never were
	agentsCPU       float64
	peakBytes       float64 // of the largest member
}

func (r phaseResult) String() string {
	return fmt.Sprintf("%d leases lost, %d failed calls, 99 %% back after %.1f s, all after %.1f s, "+
		"longest gap %.1f s; in %.1f s, the members used %.1f s of CPU and the agents %.1f s; peak %.0f MB",
		r.lost, r.failed, r.back99, r.backAll, r.longestGap, r.length, r.membersCPU, r.agentsCPU, r.peakBytes/1e6)
}

// backTime returns the time after which `percent` of the agents were back. `late` has the
// times of those that were late and are back, and `away` agents are not back.
func backTime(late []time.Duration, away, agents, percent int) float64 {
	tolerated := agents*(100-percent)/100 - away
	if tolerated < 0 {
		return math.Inf(1)
	}
	if tolerated >= len(late) {
		return 0
	}
	return slices.Sorted(slices.Values(late))[len(late)-1-tolerated].Seconds()
}

// measure also returns a result with errPhaseLimit.
func (f *fleet) measure(ctx context.Context, phase fleetPhase) (r phaseResult, err error) {
	began, agentsBefore := time.Now(), f.agentsCPU()
	f.meter.takePeak()
	before, err := f.meter.usage()
	if err != nil {
		return r, err
	}
	limited, cancel := context.WithTimeout(ctx, f.limit)
	defer cancel()
	if err := phase.fault(f, limited); err != nil {
		return r, err
	}
	p := &phaseProgress{fleet: f, query: agentQuery{FaultTime: f.faultTime, FaultEnd: time.Now()}}
	connected, err := p.awaitRecovery(limited)
	if err != nil && ctx.Err() == nil && limited.Err() != nil {
		err = fmt.Errorf("%w of %v: of %s agents, %s were back and %s were connected to all members",
			errPhaseLimit, f.limit, amount(f.agents), amount(p.status.Back), amount(p.status.Connected))
		if p.query.Revision != 0 {
			err = fmt.Errorf("%w, and %s had received the watch event", err, amount(p.status.Watching))
		}
	}
	after, usageErr := f.meter.usage()
	if usageErr != nil {
		return r, usageErr
	}
	s := p.status
	r = phaseResult{lost: s.Lost, failed: s.Failed, away: f.agents - s.Back, longestGap: s.LongestGap.Seconds(),
		length: time.Since(began).Seconds(), agentsCPU: (f.agentsCPU() - agentsBefore).Seconds(),
		peakBytes: max(f.meter.takePeak(), after.bytes)}
	r.back99, r.backAll = backTime(s.Late, r.away, f.agents, 99), backTime(s.Late, r.away, f.agents, 100)
	r.membersCPU, _ = after.cpuSince(before)
	_, r.reconnectCPU = connected.cpuSince(before)
	return r, err
}

// A phaseProgress follows the agents after a fault.
type phaseProgress struct {
	*fleet
	query  agentQuery
	status agentStatus // its events are those of the whole phase
}

// awaitRecovery returns the members' usage at the moment when all agents were connected.
func (p *phaseProgress) awaitRecovery(ctx context.Context) (connected memberUsage, err error) {
	isConnected := func() bool { return p.status.Connected == p.agents }
	isBack := func() bool { return isConnected() && p.status.Back == p.agents }
	err = p.await(ctx, isConnected)
	// Without TLS, a connection counts while it still waits in the kernel's backlog.
	for _, m := range p.cluster.members() {
		if err == nil {
			err = m.ready(ctx, time.Now().Add(p.limit))
		}
	}
	if err == nil {
		connected, err = p.meter.usage()
	}
	if err == nil {
		err = p.await(ctx, func() bool {
			if p.query.Revision == 0 && isBack() {
				// If the put fails, the revision stays 0, and the next poll repeats it.
				p.query.Revision, _ = putOne(ctx, p.cluster, []byte(fleetConfigPrefix+"probe"))
				return false
			}
			return isBack() && p.status.Watching == p.agents
		})
	}
	return connected, err
}

// await polls the agents until the condition holds.
func (p *phaseProgress) await(ctx context.Context, condition func() bool) error {
	for {
		status := agentStatus{agentEvents: p.status.agentEvents}
		for _, process := range p.processes {
			part, err := process.poll(p.query)
			if err != nil {
				return err
			}
			status.add(part)
		}
		p.status = status
		if err := p.cluster.alive(); err != nil || condition() {
			return err
		}
		if err := sleepUntil(ctx, time.Now().Add(fleetPollInterval)); err != nil {
			return err
		}
	}
}

// measureRest lasts one heartbeat interval. It returns the usage at its end, and the
// average CPU of the busiest member.
func (f *fleet) measureRest(ctx context.Context) (rest memberUsage, cores float64, err error) {
	began := time.Now()
	before, err := f.meter.usage()
	if err = errors.Join(err, sleepUntil(ctx, began.Add(f.interval))); err != nil {
		return rest, 0, err
	}
	rest, err = f.meter.usage()
	_, busiest := rest.cpuSince(before)
	return rest, busiest / time.Since(began).Seconds(), err
}
