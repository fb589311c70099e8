package main

// Tests the fleet's arithmetic, without processes.

import (
	"context"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func TestBackTime(t *testing.T) {
	late := []time.Duration{9 * time.Second, 2 * time.Second, 5 * time.Second}
	expect(t, "all", backTime(late, 0, 200, 100), 9)
	expect(t, "99 % of 200", backTime(late, 0, 200, 99), 2)
	expect(t, "99 % of 199", backTime(late, 0, 199, 99), 5)
	expect(t, "1 % late", backTime(late, 0, 300, 99), 0)
	expect(t, "none late", backTime(nil, 0, 200, 100), 0)
	expect(t, "99 % with two away", backTime(late, 2, 200, 99), 9)
	expect(t, "99 % with three away", backTime(late, 3, 200, 99), math.Inf(1))
	expect(t, "all with one away", backTime(late, 1, 200, 100), math.Inf(1))
}

func TestAgentIsBackOnlyAfterProof(t *testing.T) {
	const interval = 10 * time.Second
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	a := &fleetAgent{connections: 2, revision: 6}
	q := agentQuery{FaultTime: at(20), FaultEnd: at(23), Revision: 7}
	a.record(at(9), at(10), nil, interval)
	a.record(at(19), at(24), nil, interval)
	expect(t, "after a heartbeat that began before the fault", a.status(q, 3, at(25)),
		agentStatus{agentEvents: agentEvents{LongestGap: 14 * time.Second}})

	a.record(at(34), at(39), context.DeadlineExceeded, interval)
	a.record(at(60), at(60), rpctypes.ErrLeaseNotFound, interval)
	expect(t, "after the loss", a.status(q, 3, at(60)),
		agentStatus{agentEvents: agentEvents{Lost: 1, Failed: 1, LongestGap: 36 * time.Second}})

	a.connections, a.revision = 3, 7
	a.record(at(60), at(61), nil, interval)
	a.record(at(71), at(72), nil, interval)
	expect(t, "after a late and a punctual heartbeat", a.status(q, 3, at(73)),
		agentStatus{agentEvents{LongestGap: 37 * time.Second}, 1, 1, 1, []time.Duration{41 * time.Second}})
	expect(t, "late in an earlier phase", a.status(agentQuery{FaultTime: at(65), FaultEnd: at(68)}, 3, at(73)).Late, nil)
	expect(t, "back while the next heartbeat is late", a.status(q, 3, at(84)).Back, 0)
}

func TestDescriptorLimit(t *testing.T) {
	expect(t, "7,500 agents", splitAgents(7500, 20000), []int{2500, 2500, 2500})
	expect(t, "a low limit", splitAgents(500, 1024), []int{166, 167, 167})
	expect(t, "one agent", splitAgents(1, 1024), []int{1})
	for agents, accepted := range map[int]bool{-1: false, 14800: true, 14801: false} {
		expect(t, amount(agents)+" agents are accepted", fleetOptions{agents: agents}.check(20000) == nil, accepted)
	}
}

func TestPhaseCells(t *testing.T) {
	calm := phaseResult{failed: 7, back99: 1.26, backAll: 2, longestGap: 10.2, length: 13,
		membersCPU: 3, agentsCPU: 4, peakBytes: 90e6}
	stuck := calm
	stuck.lost, stuck.away, stuck.backAll, stuck.longestGap = 1234, 1, math.Inf(1), 10.4
	expect(t, "two runs", phaseCells([]phaseResult{stuck, calm}),
		[]string{"2", "0 to 1,234 or more", "7", "1.3", "2.0 to the time limit", "10", "13", "3.0", "4.0", "90"})
	expect(t, "a complete run", phaseCells([]phaseResult{calm})[1], "0")
	expect(t, "no run", phaseCells(nil), append([]string{"0"}, slices.Repeat([]string{"-"}, len(phaseColumns)-1)...))
}

func TestCostOfThousandAgents(t *testing.T) {
	complete := fleetRun{
		idle:      memberUsage{bytes: 10e6, descriptors: 40},
		rest:      memberUsage{cpu: []time.Duration{1}, bytes: 110e6, descriptors: 2040},
		restCores: 0.1,
		phases:    []phaseResult{{reconnectCPU: 9}, {peakBytes: 170e6}, {}, {peakBytes: 150e6, reconnectCPU: 3}},
	}
	partial := complete
	partial.phases, partial.restCores = complete.phases[:1], 0.2
	var cells []string
	for _, cost := range fleetCosts {
		cells = append(cells, cost.cell([]fleetRun{complete, partial, {}}, 2000))
	}
	expect(t, "costs", cells, []string{"50.0", "80.0", "1,000", "5.0 to 10.0", "1.50"})

	all, busiest := memberUsage{cpu: []time.Duration{9e9, 5e9}}.cpuSince(memberUsage{cpu: []time.Duration{8e9, 2e9}})
	expect(t, "CPU of all members and of the busiest", []float64{all, busiest}, []float64{4, 3})
}

func TestGuardEndsContext(t *testing.T) {
	failure, checks := errors.New("no memory"), 0
	ctx := guard(t.Context(), func() error {
		if checks++; checks == 2 {
			return failure
		}
		return nil
	})
	select {
	case <-ctx.Done():
	case <-time.After(time.Minute):
	}
	expect(t, "cause", context.Cause(ctx), failure)
}
