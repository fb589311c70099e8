package usedcluster

// Selects a few plans that together have every feature. That needs no process.

import (
	"regexp"
	"slices"
)

// features match the text of a plan.
var features = compile(
	string(plainClients), string(passwordClients), string(certificateClients), string(plainPeers), string(certificatePeers),
	string(walsInside), string(walsSeparate), string(walsMixed),
	`(?s)with passwords.*enable authentication`, `(?s)as root.*enable authentication`,
	`\(etcd-3\.4\)`, `\(etcd-3\.5`, `\(etcd-3\.6\)`, `\(etcd-3\.7\)`,
	"restore it with", "put the backups over", "export it",
	"beyond the limit of", "must list it or exit",
	`revive \w+ with chorad`, `(?s)with chorad.*revive \w+ with etcd`, "leave it unstarted",
	"only an absent member keeps the version at 3.4",
	// A member receives a snapshot when it switches, and its trial then ends.
	`(?s)\(etcd[^)]*\), write until it needs a snapshot[^\n]* with chorad.*undo the import`,
)

func compile(patterns ...string) (all []*regexp.Regexp) {
	for _, pattern := range patterns {
		all = append(all, regexp.MustCompile(pattern))
	}
	return all
}

func (p plan) lacks(wanted []*regexp.Regexp) []*regexp.Regexp {
	text := p.String()
	return slices.DeleteFunc(slices.Clone(wanted), func(feature *regexp.Regexp) bool { return feature.MatchString(text) })
}

// fewPlans returns the plans of CI. Each is the one of 400 cheap plans that has the most features that are still missing.
func fewPlans(seed uint64) (chosen []plan, missing []*regexp.Regexp) {
	const count, candidateCount, maxCost = 6, 400, 34
	var candidates []plan
	for ; len(candidates) < candidateCount; seed++ {
		if p := newPlan(seed); !p.releaseOnly && p.cost <= maxCost {
			candidates = append(candidates, p)
		}
	}
	for missing = features; len(chosen) < count; {
		best, left := 0, candidates[0].lacks(missing)
		for i, p := range candidates {
			if lacking := p.lacks(missing); len(lacking) < len(left) {
				best, left = i, lacking
			}
		}
		chosen, missing = append(chosen, candidates[best]), left
		candidates = slices.Delete(candidates, best, best+1)
	}
	return chosen, missing
}
