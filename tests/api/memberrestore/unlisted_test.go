package memberrestore

// Restores for a member whose settings lack members of its cluster.

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const dropUnlisted = "--drop-unlisted-members"

// startGrownSite founds m1 alone and adds m2, so the settings of m1 list only m1. The snapshot
// has the value "saved", and the cluster "later".
func startGrownSite(t *testing.T) (s *site, snapshot string) {
	t.Helper()
	s = startSite(t, 1, autoRejoin)
	added := s.Join("")
	s.first.Etcdctl("member", "add", added.Name, "--peer-urls", added.PeerURL).Expect(t, 0, "")
	harness.Must(t, added.Run())
	s.put("saved")
	snapshot = s.saveSnapshot()
	s.put("later")
	s.first.Shutdown(t)
	return s, snapshot
}

func TestRestoreRefusesToLeaveMembersOutside(t *testing.T) {
	t.Parallel()
	s, snapshot := startGrownSite(t)
	s.Kill()
	before := listTree(t, s.first.DataDir)

	result := s.inside(s.first, "snapshot", "restore", snapshot)
	result.Expect(t, 1, "(?s)lacks: m2="+s.Members[1].PeerURL+"\n.*nothing was changed.*"+dropUnlisted)
	requireTree(t, s.first.DataDir, before)

	s.first.Cluster = regexp.MustCompile(`ETCD_INITIAL_CLUSTER=(\S+)`).FindStringSubmatch(result.Stderr)[1]
	// The scheme does not make another member.
	tls := append(s.settings(s.first), "ETCD_INITIAL_CLUSTER="+strings.Replace(s.first.Cluster, "m2=http:", "m2=https:", 1))
	run(t, tls, "snapshot", "restore", snapshot+".missing").Expect(t, 1, `\.missing`)
	s.inside(s.first, "snapshot", "restore", snapshot).Expect(t, 0, "m1 is restored")
	s.startWith("saved")
}

func TestRestoreDropsStoppedMembersOnRequest(t *testing.T) {
	t.Parallel()
	s, snapshot := startGrownSite(t)
	restore := []string{"snapshot", "restore", snapshot, dropUnlisted}

	s.inside(s.first, restore...).Expect(t, 1, "the member m2 is running")
	s.Forget(s.Members[1])
	s.inside(s.first, restore...).Expect(t, 0, "Warning: the new cluster drops")
	s.startWith("saved")
	s.inside(s.first, slices.Concat(restore, []string{"--data-dir", harness.TempDir(t)})...).Expect(t, 128, "has no use here")
}

func TestRestoreChecksTheMembersOfTheSource(t *testing.T) {
	t.Parallel()
	s, snapshot := startGrownSite(t)
	restore := []string{"snapshot", "restore", snapshot}
	harness.Must(t, os.RemoveAll(s.first.DataDir))

	s.inside(s.first, restore...).Expect(t, 1, "the member m2 is running")
	// A drill at another URL does not concern the running cluster.
	drill := harness.NewCluster(t, harness.Options{}, "").Members[0]
	s.inside(drill, restore...).Expect(t, 0, "m1 is restored")
	s.Kill()
	s.inside(s.first, restore...).Expect(t, 0, "Warning: the source's cluster has .* lacks: m2=")
}

// "docker compose run" replaces the command line, where the server may have its members.
func TestRestoreNoticesSettingsWithoutMembers(t *testing.T) {
	t.Parallel()
	s, snapshot := startGrownSite(t)
	s.Kill()
	// The restore probes the default peer URL, so it runs in a private network.
	restore := func() harness.Result {
		return harness.Command(t, 2*time.Minute, "", []string{"ETCD_NAME=m1", "ETCD_DATA_DIR=" + s.first.DataDir, "ETCD_AUTO_REJOIN=true"},
			"unshare", "--net", harness.Chorad(t), "snapshot", "restore", snapshot)
	}
	if harness.Run(t, "unshare", "--net", "true").Code != 0 {
		t.Skip("needs a network namespace")
	}

	restore().Expect(t, 1, "ETCD_INITIAL_CLUSTER=[^\n]*m1="+s.first.PeerURL)
	s.loseVolumes()
	restore().Expect(t, 0, "Warning: the source's cluster has .* lacks: m2=")
}
