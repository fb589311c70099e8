package usedcluster

// Tests of the generator itself.

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// The seeds of the release tier must reach every route and every program.
func TestPlans(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for seed := range uint64(200) {
		text := newPlan(seed + 1).String()
		if again := newPlan(seed + 1).String(); again != text {
			t.Fatalf("seed %d has two plans:\n%s\n\n%s", seed+1, text, again)
		}
		all.WriteString(text)
	}
	wanted := []string{"--force-new-cluster", "--max-learners=2", "one learner too many", "lists as a voter",
		"with cp", "with tar", "db.frozen", "undo the import", "export it", "kill it after", "to etcd-3.7",
		"beyond the limit of", "must list it or exit", "must list it\n", "only an absent member"}
	for _, p := range []*program{etcd34, etcd350, etcd3516, etcd35, etcd36, etcd37, chorad} {
		wanted = append(wanted, "restore it with "+p.restorer+" ", "("+p.String()+"), write until it needs a snapshot")
	}
	for _, text := range wanted {
		if !strings.Contains(all.String(), text) {
			t.Errorf("no plan contains %q", text)
		}
	}
}

func TestFewPlans(t *testing.T) {
	t.Parallel()
	if _, missing := fewPlans(1); len(missing) > 0 {
		t.Errorf("no plan of CI matches %q; adjust the weights of the planner, or the limits in fewPlans", missing)
	}
}

func TestChecksDetect(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1)
	if problem := failureOf(func() {
		l.found([]string{"m1"}, setup{chorad, 0, 1})
		l.changeLeases()
		l.changeUsers()
		l.enableAuth()
		l.addMember("m2", true, "m1")
		l.join("m2", setup{etcd37, 0, 1})
		l.check()
		l.checkMinority()
	}); problem != "" {
		t.Fatal(problem)
	}
	detects := func(want string, run func()) {
		t.Helper()
		if problem := failureOf(run); !strings.Contains(problem, want) {
			t.Errorf("want a failure with %q, got %q", want, problem)
		}
	}
	truth := l.record.clone()
	for _, plant := range []struct {
		want    string
		falsify func()
	}{
		{"keys (", func() { l.apply([]edit{{key: "lost", value: "v"}}) }},
		{"HashKV (", func() { l.history = l.history[1:] }},
		{"leases (", func() { l.leases[slices.Collect(maps.Keys(l.leases))[0]]++ }},
		{"users and roles (", func() { l.roles["lost"] = "" }},
		{"login=false", func() {
			for name, u := range l.users {
				if name != "root" {
					l.users[name] = user{"other", u.role}
				}
			}
		}},
		{"auth revision (", func() { l.authRevision++ }},
		{"alarms (", func() { l.alarmedID = 1 }},
	} {
		plant.falsify()
		detects(plant.want, l.check)
		l.record = truth.clone()
	}
	// With m2 recorded as a voter, m1 is a minority that commits alone.
	l.host("m2").learner = false
	detects("members (", func() { l.checkMember(l.host("m1")) })
	detects("has acknowledged a write", l.checkMinority)
}
