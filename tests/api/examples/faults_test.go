package examples

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// registry is a managed cluster with agents, which reach it through a gate.
type registry struct {
	t      *testing.T
	hosts  []*harness.ManagedHost
	admin  *clientv3.Client
	gate   *gate
	agents []*agent
	// verified counts the views of each agent that have been compared with the store.
	verified map[*agent]int
	// compactedBelow is the oldest revision that the store still has.
	compactedBelow int64
}

// testFaults runs each program twice: identified by a certificate while it watches everything,
// and by a password while it watches one dependency.
func testFaults(t *testing.T, all programs) {
	r := &registry{t: t, hosts: harness.StartManaged(t, 3, "--bcrypt-cost=4"),
		gate: newGate(t), verified: map[*agent]int{}}
	r.admin = r.hosts[0].Client(r.hosts...)
	certs := r.addUser()
	var endpoints []string
	for _, host := range r.hosts {
		endpoints = append(endpoints, r.gate.forward(host.Address, host.Port(0)))
	}
	flags := func(name, pair string, more ...string) []string {
		pair = filepath.Join(certs, pair)
		return append(more, "--endpoints", harness.AgentEndpoints(name, strings.Join(endpoints, ",")),
			"--ttl", fmt.Sprint(harness.ShortTTL), "--cacert", filepath.Join(certs, "ca.pem"),
			"--cert", pair+".pem", "--key", pair+".key")
	}
	r.put(capabilities + "marker/earlier")
	for language, command := range all {
		byCertificate, byPassword := language+"-certificate", language+"-password"
		r.agents = append(r.agents,
			startAgent(t, byCertificate, command, flags(byCertificate, "agent", "--watch-all")...),
			startAgent(t, byPassword, command, flags(byPassword, "nameless", "--user", "agent", "--dependencies", "marker")...))
	}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"registration", r.checkRegistrations},
		{"watches", r.checkWatches},
		{"revoked leases", r.revokeLeases},
		{"leader kill and lost quorum", r.killMembers},
		{"expired leases and compaction", r.compactDuringOutage},
	} {
		t.Log(step.name)
		step.run()
		r.compareViews()
	}
}

// await repeats an attempt until it succeeds, so every attempt must be safe to repeat.
func (r *registry) await(what string, attempt func(context.Context) error) {
	r.t.Helper()
	var err error
	if !harness.Eventually(2*harness.Patience(), func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err = attempt(ctx); err != nil {
			time.Sleep(100 * time.Millisecond)
		}
		return err == nil
	}) {
		r.t.Fatalf("timed out waiting for %s: %v", what, err)
	}
}

// ignoring returns nil for the error that a repeated request gets if the first was applied.
func ignoring(repeated, err error) error {
	if errors.Is(err, repeated) {
		return nil
	}
	return err
}

// addUser grants /chora/ to the user "agent", and returns the directory of its certificates.
// The certificate "nameless" identifies no user, so it works only with the password.
func (r *registry) addUser() string {
	r.await("the user and its role", func(ctx context.Context) error {
		_, role := r.admin.RoleAdd(ctx, "registry")
		_, permission := r.admin.RoleGrantPermission(ctx, "registry", "/chora/",
			clientv3.GetPrefixRangeEnd("/chora/"), clientv3.PermissionType(clientv3.PermReadWrite))
		_, user := r.admin.UserAdd(ctx, "agent", password)
		_, grant := r.admin.UserGrantRole(ctx, "agent", "registry")
		return errors.Join(ignoring(rpctypes.ErrRoleAlreadyExist, role), permission,
			ignoring(rpctypes.ErrUserAlreadyExist, user), grant)
	})
	certs := harness.Memory(r.t)
	for _, args := range [][]string{{"agent"}, {"nameless", "--gateway"}} {
		harness.Run(r.t, harness.Chorad(r.t), append([]string{"certs", "client", "--out", certs,
			"--ca-dir", r.hosts[0].File("")}, args...)...).Expect(r.t, 0, "")
	}
	return certs
}

func (r *registry) put(key string) (revision int64) {
	r.t.Helper()
	r.await("a put", func(ctx context.Context) error {
		response, err := r.admin.Put(ctx, key, `"pattern"`)
		if err == nil {
			revision = response.Header.Revision
		}
		return err
	})
	return revision
}

func (r *registry) delete(key string) {
	r.t.Helper()
	r.await("a delete", func(ctx context.Context) error {
		_, err := r.admin.Delete(ctx, key)
		return err
	})
}

// awaitKey waits until the condition holds for the key. A missing key is passed as nil.
func (r *registry) awaitKey(key, what string, holds func(*mvccpb.KeyValue) bool) (kv *mvccpb.KeyValue) {
	r.t.Helper()
	r.await(key+" "+what, func(ctx context.Context) error {
		response, err := r.admin.Get(ctx, key)
		if err != nil {
			return err
		}
		if kv = nil; len(response.Kvs) > 0 {
			kv = response.Kvs[0]
		}
		if !holds(kv) {
			return fmt.Errorf("it is %v", kv)
		}
		return nil
	})
	return kv
}

func (a *agent) key(field string) string { return capabilities + a.name + "/" + field }

// awaitLease waits until the agent's health key has a lease other than old.
func (r *registry) awaitLease(a *agent, old clientv3.LeaseID) clientv3.LeaseID {
	r.t.Helper()
	return clientv3.LeaseID(r.awaitKey(a.key("health"), "to have a new lease", func(kv *mvccpb.KeyValue) bool {
		return kv != nil && kv.Lease != 0 && kv.Lease != int64(old)
	}).Lease)
}

// compareViews waits until each agent has seen a new put and delete. Then every view that it
// has printed must equal the store at that view's revision.
func (r *registry) compareViews() {
	r.t.Helper()
	r.put(capabilities + "marker/deleted")
	r.delete(capabilities + "marker/deleted")
	revision := r.put(capabilities + "marker/type")
	for _, a := range r.agents {
		var views []view
		r.await(fmt.Sprint(a.name, " to reach revision ", revision), func(context.Context) error {
			if views = a.views(r.t); len(views) == 0 || views[len(views)-1].Revision < revision {
				return errors.New("its view is older")
			}
			return nil
		})
		for _, v := range views[r.verified[a]:] {
			if v.Revision < r.compactedBelow {
				continue
			}
			if stored := r.keysAt(cmp.Or(v.Prefix, capabilities), v.Revision); !maps.Equal(v.Keys, stored) {
				r.t.Fatalf("at revision %d, %s has\n%v\nbut the store has\n%v", v.Revision, a.name, v.Keys, stored)
			}
		}
		r.verified[a] = len(views)
	}
}

func (r *registry) keysAt(prefix string, revision int64) map[string]string {
	r.t.Helper()
	keys := map[string]string{}
	r.await(fmt.Sprint("the keys at revision ", revision), func(ctx context.Context) error {
		response, err := r.admin.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision))
		if err != nil {
			return err
		}
		for _, kv := range response.Kvs {
			keys[string(kv.Key)] = string(kv.Value)
		}
		return nil
	})
	return keys
}

func (r *registry) checkRegistrations() {
	for _, a := range r.agents {
		r.awaitRegistration(a)
		r.awaitRenewal(a)
	}
}

func (r *registry) awaitRegistration(a *agent) {
	for _, field := range []string{"metadata", "type", "version", "dependencies", "health"} {
		r.awaitKey(a.key(field), "to be JSON, with a lease only for health", func(kv *mvccpb.KeyValue) bool {
			return kv != nil && json.Valid(kv.Value) && (kv.Lease != 0) == (field == "health")
		})
	}
}

// awaitRenewal waits until the remaining time of one of the agent's leases has grown.
func (r *registry) awaitRenewal(a *agent) {
	remaining := map[clientv3.LeaseID]int64{}
	r.await(a.name+" to renew its lease", func(ctx context.Context) error {
		lease := r.awaitLease(a, 0)
		response, err := r.admin.TimeToLive(ctx, lease)
		if err != nil {
			return err
		}
		if before, known := remaining[lease]; known && response.TTL > before {
			return nil
		}
		remaining[lease] = response.TTL
		return fmt.Errorf("%d seconds remain", response.TTL)
	})
}

// checkWatches waits until changes reach all agents while no watch fails. An agent whose
// watch always failed would still have correct views, from its listings.
func (r *registry) checkWatches() {
	failures := func() (count int) {
		for _, a := range r.agents {
			count += a.watchErrors("")
		}
		return count
	}
	r.await("watches that deliver events", func(context.Context) error {
		before := failures()
		r.compareViews()
		r.compareViews()
		if failures() > before {
			return errors.New("a watch failed")
		}
		return nil
	})
}

// revokeLeases takes the leases from agents that stay connected.
func (r *registry) revokeLeases() {
	revoked := map[*agent]clientv3.LeaseID{}
	for _, a := range r.agents {
		revoked[a] = r.awaitLease(a, 0)
		r.await("a revocation", func(ctx context.Context) error {
			_, err := r.admin.Revoke(ctx, revoked[a])
			return ignoring(rpctypes.ErrLeaseNotFound, err)
		})
	}
	for a, old := range revoked {
		r.awaitLease(a, old)
	}
}

func (r *registry) leader() (leader *harness.ManagedHost) {
	r.await("a leader", func(ctx context.Context) error {
		for _, host := range r.hosts {
			status, err := r.admin.Status(ctx, "https://"+host.Port(0))
			if err == nil && status.Leader == status.Header.MemberId {
				leader = host
				return nil
			}
		}
		return errors.New("no member leads")
	})
	return leader
}

// killMembers kills the leader, and later a second member. One of the two is the first
// endpoint, at which the Python agents start.
func (r *registry) killMembers() {
	leader := r.leader()
	leader.Member.Kill()
	revision := r.put(capabilities + "marker/type")
	for _, a := range r.agents {
		r.awaitKey(a.key("health"), "to be written without the old leader", func(kv *mvccpb.KeyValue) bool {
			return kv.GetModRevision() > revision
		})
	}
	r.compareViews()

	others := slices.DeleteFunc(slices.Clone(r.hosts), func(h *harness.ManagedHost) bool { return h == leader })
	second, last := others[0], others[1]
	// A listing needs a quorum, so the watches must be at the last member before it is alone.
	// An agent with a password can fail earlier, at its login.
	r.awaitWatchErrors("-certificate", "no leader", func() {
		r.gate.restrict(last.Port(0))
		r.compareViews()
		second.Member.Kill()
	})
	leader.Launch()
	second.Launch()
	r.gate.restrict("")
}

// awaitWatchErrors causes a fault, and waits until it ends the watch of each agent whose
// name has the suffix.
func (r *registry) awaitWatchErrors(suffix, text string, fault func()) {
	before := map[*agent]int{}
	for _, a := range r.agents {
		if strings.HasSuffix(a.name, suffix) {
			before[a] = a.watchErrors(text)
		}
	}
	fault()
	for a, count := range before {
		r.await(fmt.Sprintf("the watch of %s to fail with %q", a.name, text), func(context.Context) error {
			if a.watchErrors(text) == count {
				return errors.New("it has not")
			}
			return nil
		})
	}
}

// compactDuringOutage disconnects the agents until their leases have expired, and the
// events that they missed are compacted.
func (r *registry) compactDuringOutage() {
	r.gate.close()
	for _, a := range r.agents {
		r.awaitKey(a.key("health"), "to expire", func(kv *mvccpb.KeyValue) bool { return kv == nil })
	}
	r.delete(capabilities + "marker/earlier")
	revision := r.put(capabilities + "marker/missed")
	r.await("the compaction", func(ctx context.Context) error {
		_, err := r.admin.Compact(ctx, revision)
		return ignoring(rpctypes.ErrCompacted, err)
	})
	r.gate.open()
	for _, a := range r.agents {
		r.awaitLease(a, 0)
	}
	r.compactedBelow = revision
}
