package examples

// Checks what an agent prints about its dependencies, which may be agents of an older release.

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"chorad.tests/api/harness"
)

// sharedListRelease is the commit of release 0.4.0, whose agents watch everything and share a list.
const sharedListRelease = "811505be"

// awaitDependency waits until the agent's last view of the other agent equals the store, and
// shows whether that agent is alive.
func (r *registry) awaitDependency(a, other *agent, alive bool) {
	r.t.Helper()
	r.await(fmt.Sprint(a.name, " to print the keys of ", other.name), func(context.Context) error {
		var last map[string]string
		for _, v := range a.views(r.t) {
			if v.Prefix == other.key("") {
				last = v.Keys
			}
		}
		if _, found := last[other.key("health")]; found != alive || !maps.Equal(last, r.keysAt(other.key(""), 0)) {
			return fmt.Errorf("it has %v", last)
		}
		return nil
	})
}

// testDependencies lets a dependency start late and die. The name of another agent begins with its name.
func testDependencies(t *testing.T, command []string) {
	member := harness.Start(t, harness.Options{})
	r := newRegistry(t, member)
	start := func(name string, flags ...string) *agent {
		return startAgent(t, name, command, append(flags, "--endpoints", member.Endpoint, "--ttl", "3600")...)
	}
	unrelated := start("search2")
	r.awaitDependency(unrelated, unrelated, true)
	a := start("shop", "--dependencies", "search,mail")
	r.awaitRegistration(a)
	harness.Await(t, "both listings", func() bool { return len(a.views(t)) >= 2 })
	search := start("search")
	r.awaitDependency(a, search, true)
	search.kill()
	lease := r.awaitLease(search, 0)
	r.await("the end of the lease", func(ctx context.Context) error {
		_, err := r.admin.Revoke(ctx, lease)
		return ignoring(rpctypes.ErrLeaseNotFound, err)
	})
	r.awaitDependency(a, search, false)

	stored := r.keysAt(capabilities, 0)
	for owner, want := range map[*agent]string{a: `["search","mail"]`, search: `[]`} {
		if got := stored[owner.key("dependencies")]; strings.ReplaceAll(got, " ", "") != want {
			t.Errorf("%s has published the dependencies %s", owner.name, got)
		}
	}
}

// testOlderAgents runs the agents of release 0.4.0 and the current ones in one registry.
func testOlderAgents(t *testing.T, all programs) {
	dir := harness.Memory(t)
	archive := filepath.Join(dir, "examples.tar")
	if got := harness.Run(t, "git", "-C", harness.Root(), "archive", "-o", archive, sharedListRelease+":docs/examples"); got.Code != 0 {
		t.Skipf("this test needs the git history: %s", got.Stderr)
	}
	harness.Run(t, "tar", "-C", dir, "-xf", archive).Expect(t, 0, "")
	member := harness.Start(t, harness.Options{})
	r := newRegistry(t, member)
	flags := []string{"--endpoints", member.Endpoint, "--ttl", "3600"}
	var older, current []*agent
	for language, command := range harness.BuildExampleAgents(t, dir) {
		older = append(older, startAgent(t, "old-"+language, command, flags...))
		current = append(current, startAgent(t, language, all[language], append(flags, "--dependencies", "old-go,old-python")...))
	}
	for _, a := range current {
		r.awaitRegistration(a)
		for _, old := range older {
			r.awaitDependency(a, old, true)
		}
	}
	for _, old := range older {
		r.awaitCurrentView(old)
	}
}
