package examples

// Checks that the cost of a fleet grows with its size, and that it returns from an outage.

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"chorad.tests/api/harness"
	"chorad.tests/loopback"
)

// testGrowth allows 1.5 times the cost per agent in the larger fleet.
func testGrowth(t *testing.T, command []string) {
	sizes := harness.Size([]int{2, 8}, []int{20, 200})
	costs := make([]map[string]int64, len(sizes))
	for i, size := range sizes {
		// The subtest ends its agents before the next fleet starts.
		if !t.Run(fmt.Sprint(size, " agents"), func(t *testing.T) { costs[i] = measureFleet(t, command, size) }) {
			return
		}
	}
	for what, small := range costs[0] {
		large := costs[1][what]
		t.Logf("%s: %d with %d agents, %d with %d", what, small, sizes[0], large, sizes[1])
		if small == 0 || 2*large*int64(sizes[0]) > 3*small*int64(sizes[1]) {
			t.Errorf("the %s grow faster than the fleet", what)
		}
	}
}

// measureFleet starts all agents at once. Every second one depends on the first agent and on its
// predecessor. The TTL is so long that each writes one heartbeat. The test then writes one more
// for each, so that the counts do not depend on time.
func measureFleet(t *testing.T, command []string, size int) map[string]int64 {
	member := harness.Start(t, harness.Options{})
	member.AwaitStorageVersion(t)
	r := newRegistry(t, member)
	name := func(i int) string { return fmt.Sprintf("agent-%03d", i) }
	entries := -r.raftIndex(member)
	watched := map[*agent][]string{}
	for i := 1; i <= size; i++ {
		flags, names := []string{"--endpoints", member.Endpoint, "--ttl", "36000"}, []string{name(i)}
		if i%2 == 0 {
			names = []string{name(1), name(i - 1)}
			if i == 2 {
				names[1] = name(2)
			}
			flags = append(flags, "--dependencies", names[0]+","+names[1])
		}
		a := startAgent(t, name(i), command, flags...)
		r.agents, watched[a] = append(r.agents, a), names
	}
	for _, a := range r.agents {
		r.awaitLease(a, 0)
	}
	entries += r.raftIndex(member)

	// totals waits until all agents have printed a health value that matches.
	totals := func(value string) (events, output int64) {
		for _, a := range r.agents {
			for _, name := range watched[a] {
				a.awaitPrinted(t, regexp.QuoteMeta(name)+`/health": ?"`+value)
			}
			output += harness.Succeeds(os.Stat(a.stdout)).Size()
		}
		return int64(harness.MetricSum(t, member, "etcd_debugging_mvcc_events_total")), output
	}
	eventsBefore, outputBefore := totals("")
	for _, a := range r.agents {
		r.await("a heartbeat", func(ctx context.Context) error {
			_, err := r.admin.Put(ctx, a.key("health"), "next", clientv3.WithIgnoreLease())
			return err
		})
	}
	events, output := totals("next")
	return map[string]int64{"Raft entries to register": entries,
		"events per round of heartbeats": events - eventsBefore, "printed bytes per round": output - outputBefore}
}

func (r *registry) raftIndex(member *harness.Server) (index int64) {
	r.await("the status", func(ctx context.Context) error {
		status, err := r.admin.Status(ctx, member.Endpoint)
		if err == nil {
			index = int64(status.RaftIndex)
		}
		return err
	})
	return index
}

func (a *agent) awaitPrinted(t *testing.T, pattern string) {
	t.Helper()
	expression := regexp.MustCompile(pattern)
	harness.Await(t, a.name+" to print "+pattern, func() bool {
		return expression.Match(harness.Succeeds(os.ReadFile(a.stdout)))
	})
}

// testPauses reads the pauses that an agent logs while a server refuses all its calls.
func testPauses(t *testing.T, command []string) {
	listener, err := loopback.Listen(harness.FreeAddress(t))
	harness.Must(t, err)
	server := grpc.NewServer()
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	a := startAgent(t, "agent", command, "--ttl", "9", "--endpoints", listener.Addr().String())

	logged := regexp.MustCompile(` register: .*; retrying in (\S+) s`)
	var pauses []float64
	harness.Await(t, "five retries", func() bool {
		pauses = nil
		for _, match := range logged.FindAllStringSubmatch(a.log(), -1) {
			pauses = append(pauses, harness.Succeeds(strconv.ParseFloat(match[1], 64)))
		}
		return len(pauses) >= 5
	})
	if pauses[0] > 1 || slices.Max(pauses) > 1.5 || slices.Min(pauses[1:]) == slices.Max(pauses[1:]) {
		t.Errorf("the pauses %v must be random, at most 1 s at first, and at most a sixth of the TTL", pauses)
	}
}

// testLongOutage stops the member for so long that gRPC's default pause would outlast the lease.
func testLongOutage(t *testing.T, all programs) {
	member := harness.Start(t, harness.Options{})
	r := newRegistry(t, member)
	leases := map[*agent]clientv3.LeaseID{}
	for language, command := range all {
		for i := range 5 {
			a := startAgent(t, fmt.Sprint(language, "-", i), command, "--ttl", "12", "--endpoints", member.Endpoint)
			leases[a] = r.awaitLease(a, 0)
		}
	}
	member.Kill()
	time.Sleep(80 * time.Second)
	harness.Must(t, member.Run())
	r = newRegistry(t, member)
	for a, lease := range leases {
		(&leaseTest{registry: r, agent: a, lease: lease}).expectSameLease()
	}
}
