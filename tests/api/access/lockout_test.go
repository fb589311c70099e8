package access

// A restore or a recovery does not repeat a revocation that locks out a member or the last administrator.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func backupIndex(p *plain) string {
	p.t.Helper()
	return indexField.FindStringSubmatch(p.chorad("backup", "now", "-w", "json").Expect(p.t, 0, "index"))[1]
}

// restoreByHand restores and launches a member, and returns the command's output.
func restoreByHand(t *testing.T, s *harness.Server, url, index string) string {
	t.Helper()
	out := harness.Run(t, harness.Chorad(t), "backup", "restore", "--backup-url", url, "--to-index", index, "--bump-revision=1000",
		"--name", s.Name, "--data-dir", s.DataDir, "--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL)
	out.Expect(t, 0, mayBeLost)
	harness.Must(t, s.Launch())
	return out.Stderr
}

func TestHandBuiltRestoreLocksNobodyOut(t *testing.T) {
	t.Parallel()
	url := "file://" + filepath.Join(harness.Memory(t), "backup")
	p := startPlain(t, "--backup-url", url)
	alone := backupIndex(p)
	p.root("user add keyless --no-password", "user grant-role keyless root")
	withKeyless := backupIndex(p)
	p.root("user add ops:other", "user grant-role ops root")
	withOps := backupIndex(p)
	p.root("role add revoked-peer:shared", "role add revoked-client:keyless:9000000000000000")
	p.chorad("app", "revoke", "app").Expect(t, 0, "on all members")
	for _, command := range [][]string{{"app", "revoke", "root"}, {"backup", "now"}} {
		harness.Run(t, harness.Chorad(t), append(command, "--endpoints", p.Endpoint, "--user", "ops:other")...).Expect(t, 0, "")
	}
	p.Kill()

	for index, admin := range map[string]string{alone: "root:secret", withKeyless: "root:secret", withOps: "ops:other"} {
		s := harness.New(t, harness.Options{})
		out := restoreByHand(t, s, url, index)
		s.AwaitLog(t, "ready to serve client")
		if roles := s.Etcdctl("role", "list", "--user", admin).Expect(t, 0, "revoked-client:app"); strings.Contains(roles, "revoked-peer") ||
			strings.Contains(roles, "keyless") {
			t.Errorf("a harmful revocation is added:\n%s", roles)
		}
		harness.RequireText(t, out, "etcdctl role add revoked-peer:shared", "chorad app revoke keyless")
		if index == withOps {
			s.Etcdctl("get", "key", "--user", "root:secret").Expect(t, 2, "authentication failed")
		} else {
			harness.RequireText(t, out, "chorad app revoke root")
		}
		s.Kill()
	}
}

func TestRestoresOfDifferentEndsNameTheCause(t *testing.T) {
	t.Parallel()
	location := filepath.Join(harness.Memory(t), "backup")
	p := startPlain(t, "--backup-url", "file://"+location)
	index := backupIndex(p)
	harness.Run(t, "cp", "-a", location, location+".early")
	p.chorad("app", "revoke", "app").Expect(t, 0, "on all members")
	backupIndex(p)
	p.Kill()

	a, b := harness.New(t, harness.Options{Name: "a"}), harness.New(t, harness.Options{Name: "b"})
	a.Cluster = "a=" + a.PeerURL + ",b=" + b.PeerURL
	b.Cluster = a.Cluster
	restoreByHand(t, a, "file://"+location, index)
	restoreByHand(t, b, "file://"+location+".early", index)
	harness.Await(t, "the cause and the remedy", func() bool {
		return strings.Contains(a.Log()+b.Log(), "could not read the end of the backup: stop all members")
	})
}

// The mistakes reach the host's copy and the backup before they lock the host out.
func TestManagedHostStaysInControl(t *testing.T) {
	t.Parallel()
	hosts, _ := startBackedUp(t, 1)
	h := hosts[0]
	user := strings.Fields(h.Etcdctl("user", "list").Expect(t, 0, "^member:"))[0]
	snapshot, data := saveSnapshot(h), filepath.Join(h.Dir, "data")
	h.Member.Stop(harness.Patience())
	harness.Run(t, "cp", "-a", data, data+".old").Expect(t, 0, "")
	h.Restart()
	revokeEverywhere(h, "revoke", "root")
	h.Etcdctl("role", "add", "revoked-peer:"+user).Expect(t, 0, "")
	backUp(h)
	h.Etcdctl("role", "add", "revoked-client:"+user+":5")
	awaitCopy(h, "revocations", "member:")
	h.Member.Stop(harness.Patience())
	harness.Run(t, "cp", "-a", h.File("revocations"), data+".revocations").Expect(t, 0, "")

	harness.Must(t, os.RemoveAll(data))
	harness.Must(t, os.Rename(data+".old", data))
	harness.Run(t, h.Binary, "recover", "apply", "--data-dir", data, "--confirm").Expect(t, 0, "confirmed")
	h.Launch()
	awaitCopy(h, "records", "^term:")
	if roles := h.Etcdctl("role", "list").Expect(t, 0, "revoked-client:root"); strings.Contains(roles, user) {
		t.Errorf("the host has revoked itself:\n%s", roles)
	}

	h.Member.Kill()
	harness.Run(t, "cp", "-a", data+".revocations", h.File("revocations")).Expect(t, 0, "")
	restore(h, "--from", snapshot)
	h.Etcdctl("role", "list").Expect(t, 0, "revoked-client:root")
	h.Add("m2")
}
