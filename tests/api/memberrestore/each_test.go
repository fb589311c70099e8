package memberrestore

// Restores that affect only one data directory.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

var adviceLine = regexp.MustCompile(`(?m)^Restore the other members with: (.*)$`)

func TestAdviceWithoutAutoRejoinGivesOneCluster(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.put("saved")
	s.backUp()
	for _, command := range [][]string{{"backup", "restore"}, {"snapshot", "restore", s.saveSnapshot()}} {
		s.Kill()
		s.inside(s.first, command...).Expect(t, 1, "not empty")
		s.loseVolumes()
		advice := strings.Fields(adviceLine.FindStringSubmatch(s.inside(s.first, command...).Expect(t, 0, adviceLine.String()))[1])
		for _, m := range s.Others(s.first) {
			// A member that was added later has another list.
			env := append(s.settings(m), "ETCD_INITIAL_CLUSTER="+m.Name+"="+m.PeerURL, "ETCD_INITIAL_CLUSTER_TOKEN=other")
			run(t, env, slices.Concat(command, advice)...).Expect(t, 0, "Acting for the member "+m.Name)
		}
		s.startWith("saved")
		s.put("shared")
		s.require("shared")
	}
}

func TestRestoresThatIgnoreTheSettings(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, autoRejoin)
	m := s.first
	s.put("saved")
	restore := []string{"snapshot", "restore", s.saveSnapshot()}
	s.Kill()
	before := listTree(t, m.DataDir)
	etcdutl := filepath.Join(harness.TempDir(t), "etcdutl")
	harness.Must(t, os.Symlink(harness.Chorad(t), etcdutl))
	hostFile := harness.WriteFile(t, filepath.Join(harness.TempDir(t), "host.json"), "{}", 0o600)
	own := append(slices.Clone(restore), "--data-dir", m.DataDir)

	for name, result := range map[string]harness.Result{
		"etcdutl":      harness.Command(t, time.Minute, "", s.settings(m), etcdutl, own...),
		"managed host": run(t, append(s.settings(m), "ETCD_CLUSTER_DIR="+filepath.Dir(hostFile)), own...),
		"another name": s.inside(m, append(slices.Clone(own), "--name", "default")...),
		"all flags": s.inside(m, append(slices.Clone(own), "--name", m.Name, "--initial-cluster", m.Cluster,
			"--initial-advertise-peer-urls", m.PeerURL)...),
	} {
		if result.Code != 1 || !strings.HasPrefix(result.Stderr, "Error: data-dir") {
			t.Errorf("%s: %+v", name, result)
		}
	}
	s.inside(m, append(slices.Clone(restore), "--data-dir", filepath.Join(harness.TempDir(t), "copy"))...).
		Expect(t, 0, `^restored .* --name default with --data-dir \S+/copy\n$`)
	requireTree(t, m.DataDir, before)
}

func TestAdviceForASingleMemberLetsOthersBeAdded(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {autoRejoin, "--bootstrap-require-all=true"}} {
		s := startSite(t, 2, flags...)
		s.put("saved")
		restore := []string{"snapshot", "restore", s.saveSnapshot(), "--data-dir", s.first.DataDir}
		s.loseVolumes()
		result := s.inside(s.first, restore...)
		result.Expect(t, 0, "m1 cannot serve alone")
		advice := regexp.MustCompile(`empty data directory with: (.*)`).FindStringSubmatch(result.Stderr)[1]

		s.loseVolumes()
		s.inside(s.first, append(restore, strings.Fields(advice)...)...).Expect(t, 0, "")
		harness.Must(t, s.first.Run())
		s.first.AwaitVersion(t)
		added := s.Members[1]
		s.first.Etcdctl("member", "add", added.Name, "--peer-urls", added.PeerURL).Expect(t, 0, "")
		added.Existing = true
		harness.Must(t, added.Run())
		s.require("saved")
		s.Kill()
	}
}

func TestAnotherSpellingNamesAMissingDataDirectory(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, autoRejoin)
	snapshot := s.saveSnapshot()
	parent, name := filepath.Split(s.first.DataDir)
	for _, dir := range []string{s.first.DataDir + "/", parent + "./" + name} {
		s.loseVolumes()
		s.inside(s.first, "snapshot", "restore", snapshot, "--data-dir", dir).Expect(t, 0, "m1 is restored")
	}
	s.loseVolumes()
	s.inside(s.first, "snapshot", "restore", snapshot, "--data-dir", filepath.Join(harness.TempDir(t), name)).Expect(t, 0, "--name default")
}
