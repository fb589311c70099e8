package main

// Formats the fleet's results. Each cell has the range of the repetitions.

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// span formats the lowest and the highest value. An infinite time is one that was never reached.
func span(values []float64, decimals int) string {
	if len(values) == 0 {
		return "-"
	}
	format := func(v float64) string {
		switch {
		case math.IsInf(v, 1):
			return "the time limit"
		case v >= 1000:
			return number(v)
		}
		return fmt.Sprintf("%.*f", decimals, v)
	}
	low, high := format(slices.Min(values)), format(slices.Max(values))
	if low == high {
		return low
	}
	return low + " to " + high
}

// phaseCells summarizes the repetitions of one phase, in the order of phaseColumns.
func phaseCells(results []phaseResult) []string {
	cell := func(decimals int, of func(phaseResult) float64) string {
		var values []float64
		for _, r := range results {
			values = append(values, of(r))
		}
		return span(values, decimals)
	}
	lost := cell(0, func(r phaseResult) float64 { return float64(r.lost) })
	if slices.ContainsFunc(results, func(r phaseResult) bool { return r.away > 0 }) {
		lost += " or more"
	}
	return []string{
		fmt.Sprint(len(results)),
		lost,
		cell(0, func(r phaseResult) float64 { return float64(r.failed) }),
		cell(1, func(r phaseResult) float64 { return r.back99 }),
		cell(1, func(r phaseResult) float64 { return r.backAll }),
		cell(0, func(r phaseResult) float64 { return r.longestGap }),
		cell(0, func(r phaseResult) float64 { return r.length }),
		cell(1, func(r phaseResult) float64 { return r.membersCPU }),
		cell(1, func(r phaseResult) float64 { return r.agentsCPU }),
		cell(0, func(r phaseResult) float64 { return r.peakBytes / 1e6 }),
	}
}

var phaseColumns = []string{"runs", "leases lost", "failed calls", "99 % back, s", "all back, s", "longest gap, s",
	"length, s", "members' CPU, s", "agents' CPU, s", "peak memory of a member, MB"}

// A fleetCost is one row of the table of costs. `of` returns the cost of all agents.
type fleetCost struct {
	title    string
	decimals int
	complete bool // it needs a run that reached the last phase
	of       func(fleetRun) float64
}

var fleetCosts = []fleetCost{
	{"memory at rest, MB", 1, false, func(r fleetRun) float64 { return (r.rest.bytes - r.idle.bytes) / 1e6 }},
	{"memory at the peak, MB", 1, true, func(r fleetRun) float64 {
		peak := r.rest.bytes
		for _, phase := range r.phases {
			peak = max(peak, phase.peakBytes)
		}
		return (peak - r.idle.bytes) / 1e6
	}},
	{"descriptors", 0, false, func(r fleetRun) float64 { return float64(r.rest.descriptors - r.idle.descriptors) }},
	{"CPU at rest, % of a core", 1, false, func(r fleetRun) float64 { return r.restCores * 100 }},
	{"CPU for a reconnect, s", 2, true, func(r fleetRun) float64 { return r.phases[len(r.phases)-1].reconnectCPU }},
}

// cell returns the cost of 1,000 agents, from the runs that have measured it.
func (c fleetCost) cell(runs []fleetRun, agents int) string {
	var values []float64
	for _, r := range runs {
		complete := len(r.phases) == len(fleetPhases) && r.phases[len(r.phases)-1].reconnectCPU > 0
		if r.rest.cpu != nil && (complete || !c.complete) {
			values = append(values, c.of(r)*1000/float64(agents))
		}
	}
	return span(values, c.decimals)
}

// fleetTables returns the phases and the costs of each workload.
func fleetTables(b *bench) string {
	var t strings.Builder
	row := func(title string, cells []string) {
		fmt.Fprintf(&t, "| %s | %s |\n", title, strings.Join(cells, " | "))
	}
	heading := func(title string, cells []string) {
		t.WriteString("\n")
		row(title, cells)
		fmt.Fprintf(&t, "|%s\n", strings.Repeat("---|", 1+len(cells)))
	}
	for _, w := range b.works {
		heading(fmt.Sprintf("%s agents %s", amount(b.fleet.agents), w.heading), phaseColumns)
		for i, phase := range fleetPhases {
			for _, program := range b.programs {
				var results []phaseResult
				for _, run := range b.fleetRuns[w.name+" "+program] {
					if i < len(run.phases) {
						results = append(results, run.phases[i])
					}
				}
				row(phase.title+": "+program, phaseCells(results))
			}
		}
		heading("cost of 1,000 agents to one member, "+w.heading, b.programs)
		for _, cost := range fleetCosts {
			var cells []string
			for _, program := range b.programs {
				cells = append(cells, cost.cell(b.fleetRuns[w.name+" "+program], b.fleet.agents))
			}
			row(cost.title, cells)
		}
	}
	return t.String()
}
