// Package patroni runs Debian's Patroni with PostgreSQL on a managed cluster, all with default settings.
package patroni

import (
	"path/filepath"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

type host = harness.ManagedHost

// grantAccess follows "Gateway clients" in docs/security.md, and returns the directory of the certificate.
func grantAccess(h *host) string {
	h.T.Helper()
	for _, args := range [][]string{
		{"user", "add", "patroni:secret"},
		{"role", "add", "patroni"},
		{"role", "grant-permission", "patroni", "readwrite", "/service/", "--prefix"},
		{"user", "grant-role", "patroni", "patroni"},
	} {
		h.Etcdctl(args...).Expect(h.T, 0, "")
	}
	out := harness.Memory(h.T)
	harness.Run(h.T, h.Binary, "certs", "client", "patroni", "--gateway", "--ca-dir", h.File(""), "--out", out).
		Expect(h.T, 0, "")
	return out
}

func awaitHealthy(hosts []*host) {
	hosts[0].T.Helper()
	harness.RequireManaged(hosts[0].T, "/service/demo/leader", hosts...)
	harness.Await(hosts[0].T, "all members are healthy", func() bool {
		return hosts[0].Etcdctl("endpoint", "health", "--cluster").Code == 0
	})
}

// upgrade follows docs/upgrade.md from this version to itself. Release 0.3.0 cannot be the start,
// because Patroni needs special settings for it.
func upgrade(primary *node, hosts []*host) {
	hosts[0].Etcdctl("snapshot", "save", filepath.Join(harness.Memory(primary.t), "before-upgrade.db")).
		Expect(primary.t, 0, "")
	for _, h := range hosts {
		harness.ShutdownManaged(h)
		h.Restart()
		awaitHealthy(hosts)
	}
	primary.requireRenewals(2, "after a rolling upgrade")
}

// Each of the following faults strikes every member in turn, because Patroni chooses its member at
// random. A fault lasts until Patroni has begun and completed a cycle.

func crash(primary *node, hosts []*host) {
	for _, h := range hosts {
		h.Member.Kill()
		primary.requireRenewals(2, "after the crash of "+h.Name)
		h.Restart()
		awaitHealthy(hosts)
	}
}

func freeze(primary *node, hosts []*host) {
	for _, h := range hosts {
		func() {
			h.Member.Signal(syscall.SIGSTOP)
			defer h.Member.Signal(syscall.SIGCONT)
			primary.requireRenewals(2, "while "+h.Name+" is frozen")
		}()
		awaitHealthy(hosts)
	}
}

// replace follows "Replace a member" in docs/clustering.md. The new host has the old name and address.
func replace(primary *node, hosts []*host) {
	for i, old := range hosts {
		other := hosts[(i+1)%len(hosts)]
		other.Run("remove", old.Name)
		primary.requireRenewals(2, "after the removal of "+old.Name)
		harness.ShutdownManaged(old)
		hosts[i] = harness.NewManagedHost(old.T, old.Name)
		hosts[i].Address = old.Address
		hosts[i].Run("join", other.Invite(old.Name))
		hosts[i].FinishSetup()
		awaitHealthy(hosts)
	}
	primary.requireRenewals(2, "after all members were replaced")
}

func TestPrimaryIsNeverDemoted(t *testing.T) {
	hosts := harness.StartManaged(t, 3)
	certs := grantAccess(hosts[0])
	primary := startNode(t, "a", certs, hosts)
	primary.awaitPrimary()
	replica := startNode(t, "b", certs, hosts)
	replica.await("it streams", func() bool { return replica.sql("SELECT status FROM pg_stat_wal_receiver") == "streaming" })
	awaitHealthy(hosts)

	upgrade(primary, hosts)
	crash(primary, hosts)
	// Ten minutes are twice the lifetime of a token at the members that Patroni does not use.
	primary.requireRenewals(harness.Size(1, 61), "after the idle time")
	freeze(primary, hosts)
	replace(primary, hosts)

	// The replica must still be able to take over.
	primary.sql("CREATE TABLE marker AS SELECT 'written' AS value")
	replica.await("it has the row", func() bool { return replica.sql("SELECT value FROM marker") == "written" })
	primary.kill()
	replica.awaitPrimary()
	replica.requireRenewals(1, "after the failover")

	// The loss of all members shows that the checks above would have noticed a demotion.
	for _, h := range hosts {
		h.Member.Kill()
	}
	replica.await("it is demoted", func() bool { return demotionLine.MatchString(replica.patroni.Output()) })
	replica.await("PostgreSQL stops being the primary", func() bool { return replica.sql(primarySince) != replica.started })
}
