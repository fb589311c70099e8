package examples

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// flood writes under /chora/faulty/ as fast as it can, and counts the refusals.
func (r *registry) flood(refusals *atomic.Int64) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	client := r.hosts[0].Client(r.hosts...)
	value := strings.Repeat("x", 20_000)
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
				_, err := client.Put(attempt, fmt.Sprint("/chora/faulty/", i), value)
				cancel()
				if err != nil && strings.Contains(err.Error(), "space limit exceeded") {
					refusals.Add(1)
				}
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

// testFaultyWriter checks that a limit protects the agents from a writer that would fill the quota
// within a second.
func testFaultyWriter(t *testing.T, all programs) {
	r := &registry{t: t, verified: map[*agent]int{},
		hosts: harness.StartManaged(t, 3, "--bcrypt-cost=4", "--quota-backend-bytes=16000000")}
	r.admin = r.hosts[0].Client(r.hosts...)
	certs := r.addUser()
	var endpoints []string
	for _, host := range r.hosts {
		endpoints = append(endpoints, host.Port(0))
	}
	for language, command := range all {
		r.agents = append(r.agents, startAgent(t, language, command, "--endpoints", strings.Join(endpoints, ","),
			"--dependencies", "marker", "--ttl", fmt.Sprint(2*harness.ShortTTL), "--cacert", filepath.Join(certs, "ca.pem"),
			"--cert", filepath.Join(certs, "agent.pem"), "--key", filepath.Join(certs, "agent.key")))
	}
	leases := map[*agent]clientv3.LeaseID{}
	for _, a := range r.agents {
		r.awaitRegistration(a)
		leases[a] = r.awaitLease(a, 0)
	}
	harness.Await(t, "the limit", func() bool {
		return harness.Run(t, harness.Chorad(t), "space", "limit", "/chora/faulty/", "4MB", "--dir", r.hosts[0].Dir).Code == 0
	})

	var refusals atomic.Int64
	defer r.flood(&refusals)()
	requireProgress := func() {
		t.Helper()
		before := refusals.Load()
		revision := r.put(capabilities + "marker/type")
		for _, a := range r.agents {
			health := r.awaitKey(a.key("health"), "to be written again", func(kv *mvccpb.KeyValue) bool {
				return kv.GetModRevision() > revision
			})
			if health.Lease != int64(leases[a]) {
				t.Fatalf("%s has lost its lease", a.name)
			}
		}
		harness.Await(t, "refusals", func() bool { return refusals.Load() > before+100 })
	}
	requireProgress()
	leader := r.leader()
	leader.Member.Kill()
	requireProgress()
	leader.Launch()
	requireProgress()
	r.compareViews()
	for _, a := range r.agents {
		r.awaitRegistration(a)
		if strings.Contains(a.log(), "space") {
			t.Errorf("a write of %s was refused", a.name)
		}
	}
	for _, host := range r.hosts {
		if strings.Contains(host.Member.Output(), "NOSPACE") {
			t.Errorf("%s has raised an alarm", host.Name)
		}
	}
}
