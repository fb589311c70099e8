package outages

// Runs the example agents of the manual, and checks their keys and their views.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const (
	capabilities = "/chora/capabilities/"
	// A renewal every 15 s and a failover of 15 s leave 15 s for a stall of a busy machine.
	agentTTL          = 45 * time.Second
	heartbeatInterval = agentTTL / 3
)

// agents maps the namespace of each running agent to its process.
type agents map[string]*harness.Background

func healthKey(namespace string) string { return capabilities + namespace + "/health" }

// startAgents returns when the first agent's second heartbeat is due. Those of the others are
// spread over the outage that follows. Python's agents begin at the target.
func (s *side) startAgents(programs map[string][]string) agents {
	all, due := agents{}, time.Now().Add(heartbeatInterval)
	languages := harness.Size([]string{"python", "go"}, slices.Repeat([]string{"python", "go", "go", "go", "go"}, 2))
	for i, language := range languages {
		name := fmt.Sprint(language, "-", i)
		// Nothing is inherited, because Python's gRPC would obey proxy variables.
		all[name] = harness.RunInBackground(s.t, "env", slices.Concat([]string{"-i"}, programs[language],
			[]string{"--endpoints", harness.AgentEndpoints(name, s.allEndpoints()),
				"--dependencies", "marker", "--ttl", fmt.Sprint(agentTTL.Seconds()), name})...)
		time.Sleep(min(s.length, heartbeatInterval) / time.Duration(len(languages)))
	}
	for name, process := range all {
		if err := s.awaitHeartbeat(name, 0); err != nil {
			s.t.Fatalf("%s has not registered: %v\n%s", name, err, errorLines(process))
		}
	}
	time.Sleep(time.Until(due))
	return all
}

// awaitHeartbeat waits for a write of the health key after the revision.
func (s *side) awaitHeartbeat(name string, revision int64) error {
	if !harness.Eventually(harness.Patience(), func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), requestTimeout)
		defer cancel()
		response, err := s.control.Get(ctx, healthKey(name), clientv3.WithMinModRev(revision+1))
		if err == nil && len(response.Kvs) > 0 {
			return true
		}
		time.Sleep(200 * time.Millisecond)
		return false
	}) {
		return errors.New("it writes no heartbeat")
	}
	return nil
}

// checkAgents first waits for another heartbeat of each agent. Until then, its key may be
// attached to an abandoned lease.
func (s *side) checkAgents(all agents) {
	const marker = capabilities + "marker/type"
	revision := s.put(marker, `"pattern"`)
	silent := map[string]error{}
	for name := range all {
		silent[name] = s.awaitHeartbeat(name, revision)
	}
	deleted := s.deletedKeys()
	for name, process := range all {
		record := func(probe string, err error) {
			if err != nil {
				err = fmt.Errorf("%w; the agent has logged:\n%s", err, errorLines(process))
			}
			s.probes.record("agent "+name+": "+probe, outcome{err: err, end: time.Now()})
		}
		var lost, stale error
		if at, found := deleted[healthKey(name)]; found {
			lost = fmt.Errorf("it was deleted at revision %d", at)
		}
		if !process.WaitOutput(marker, harness.Patience()) {
			stale = errors.New("it misses a new key")
		}
		record("health key", errors.Join(lost, silent[name]))
		record("view", stale)
	}
}

// deletedKeys reads the registry's whole history, and returns the revision of each deletion. The
// history ends with a planted deletion, so a check that misses deletions cannot pass.
func (s *side) deletedKeys() map[string]int64 {
	planted := healthKey("planted")
	s.put(planted, "")
	s.must("plant a deletion", func(ctx context.Context) error {
		_, err := s.control.Delete(ctx, planted)
		return err
	})
	ctx, cancel := context.WithTimeout(s.t.Context(), harness.Patience())
	defer cancel()
	deleted := map[string]int64{}
	for response := range s.control.Watch(ctx, capabilities, clientv3.WithPrefix(),
		clientv3.WithRev(1), clientv3.WithFilterPut()) {
		harness.Must(s.t, response.Err())
		for _, event := range response.Events {
			deleted[string(event.Kv.Key)] = event.Kv.ModRevision
		}
		if deleted[planted] != 0 {
			return deleted
		}
	}
	s.t.Fatal("the history of the registry lacks the planted deletion")
	return nil
}

// errorLines leaves out the agent's views and the JSON log of the Go client.
func errorLines(agent *harness.Background) string {
	lines := slices.Collect(strings.Lines(agent.Output()))
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line[0] == '{' }), "")
}
