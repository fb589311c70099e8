// Package usedcluster gives real etcd clusters a past, and then migrates them by the routes of
// docs/migration.md. A seed determines the plan (plan*_test.go). The lab runs its steps, records
// what the cluster acknowledges, and compares every member with that record after each step.
package usedcluster

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// plans returns those of $CHORAD_SEEDS, or else the tier's, from $CHORAD_SEED on.
func plans(t *testing.T) []plan {
	var all []plan
	if text := os.Getenv("CHORAD_SEEDS"); text != "" {
		for part := range strings.SplitSeq(text, ",") {
			ends := strings.SplitN(part, "-", 2)
			first, firstErr := strconv.ParseUint(ends[0], 10, 63)
			last, lastErr := strconv.ParseUint(ends[len(ends)-1], 10, 63)
			if firstErr != nil || lastErr != nil || last < first || last-first >= 2000 {
				t.Fatalf("CHORAD_SEEDS must list seeds, or ranges of up to 2,000, such as 17,20-29; it has %q", part)
			}
			for seed := first; seed <= last; seed++ {
				all = append(all, newPlan(seed))
			}
		}
		return all
	}
	if !harness.Release() {
		all, _ = fewPlans(harness.Seed(t))
		return all
	}
	for seed := harness.Seed(t); len(all) < 200; seed++ {
		all = append(all, newPlan(seed))
	}
	return all
}

const withoutVerdict = "runs that etcd's own failure ended"

func TestUsedClusters(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	counts, all := map[string]int{}, plans(t)
	t.Cleanup(func() {
		for _, what := range slices.Sorted(maps.Keys(counts)) {
			t.Logf("%5d %s", counts[what], what)
		}
		if n := counts[withoutVerdict]; n > 1+len(all)/25 || n == len(all) {
			t.Errorf("%d of %d runs have no verdict on chorad; avoid etcd's bug in the plan, or fix the generator", n, len(all))
		}
	})
	for _, p := range all {
		t.Run(fmt.Sprint("seed=", p.seed), func(t *testing.T) {
			t.Parallel()
			l := newLab(t, p.seed)
			l.runPlan(p)
			mu.Lock()
			defer mu.Unlock()
			for what, n := range l.counts {
				counts[what] += n
			}
		})
	}
}

func (l *lab) runPlan(p plan) {
	var done []string
	problem := failureOf(func() {
		for i, s := range p.steps {
			done = append(done, fmt.Sprintf("%3d %s %s", i+1, time.Now().UTC().Format("15:04:05.000"), s.text))
			s.run(l)
			l.write(l.anyVoter())
			l.check()
			l.checkMinority()
			l.counts["steps"]++
		}
		l.write(l.anyVoter())
		l.check()
	})
	l.stop(kill, slices.Collect(maps.Values(l.hosts))...)
	if problem != "" {
		l.report(p, done, problem)
		return
	}
	l.counts["runs that passed"]++
	if os.Getenv("CHORAD_SEEDS") != "" {
		l.t.Logf("steps:\n%s", strings.Join(done, "\n"))
	}
}

// etcd350Replay matches a panic of etcd 3.5.0 at startup. It reads the members from the database, and
// then replays the removal or update of one that is no longer there (etcd's bug 13348). That depends on the
// index of its last Raft snapshot, so a plan cannot avoid it.
var etcd350Replay = regexp.MustCompile(`(?s)^\w+ \(etcd-3\.5\.0\) has exited.*(unexpected removal of unknown remote peer|nil pointer.*UpdateRaftAttributes)`)

// report fails the test, unless chorad has not run yet, or the failure is a known one of etcd.
func (l *lab) report(p plan, done []string, problem string) {
	tier := ""
	if p.releaseOnly {
		tier = "CHORAD_RELEASE=1 "
	}
	text := fmt.Sprintf("seed %d, step %d of %d: %s\nsteps:\n%s\nreplay: %sCHORAD_SEEDS=%[1]d tests/api/run -run TestUsedClusters ./usedcluster",
		p.seed, len(done), len(p.steps), problem, strings.Join(done, "\n"), tier)
	if l.sawChorad && !etcd350Replay.MatchString(problem) {
		l.t.Error(text)
	} else {
		l.t.Log("no verdict, because etcd has failed by itself; ", text)
		l.counts[withoutVerdict]++
		for _, h := range l.hosts {
			h.ExcusePanic()
		}
	}
	if keep := os.Getenv("CHORAD_KEEP"); keep != "" {
		l.keepFiles(filepath.Join(keep, fmt.Sprint("seed-", p.seed)))
	}
}

// keepFiles copies the data directories and the server logs.
func (l *lab) keepFiles(to string) {
	harness.Must(l.t, os.RemoveAll(to))
	for name, h := range l.hosts {
		harness.WriteFile(l.t, filepath.Join(to, name+".log"), h.Log(), 0o600)
	}
	harness.Run(l.t, "cp", "-a", "--sparse=always", l.dir+"/.", to).Expect(l.t, 0, "")
	l.t.Log("the files are in ", to)
}
