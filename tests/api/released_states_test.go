package api

// Whole clusters that a release has left in testdata/releases/COMMIT. Unlike
// TestReleasedCluster, these tests need no build of the release.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

var storedStates = slices.Concat(interruptions, []releasedState{
	{name: "killed", args: []string{"--backend-batch-interval", "1h"}, begin: beginKilled, finish: finishKilled},
	{name: "repair-done", args: shortLog.Args, begin: completeRepair, finish: finishRepair},
	{name: "recovery-plan", alone: true, begin: planRecovery, finish: applyRecoveryPlan},
	{name: "recovery-done", alone: true, begin: completeRecovery, finish: requireStillRecovered},
})

func TestReleasedStates(t *testing.T) {
	forEachStoredRelease(t, func(t *testing.T, commit string) {
		for _, state := range storedStates {
			runParallel(t, state.name, func(t *testing.T) { testStoredState(t, commit, state, false) })
			if state.movesData {
				separate := state
				separate.name += "-wal-dir"
				runParallel(t, separate.name, func(t *testing.T) { testStoredState(t, commit, separate, true) })
			}
		}
	})
}

// storedCluster returns stopped members with the peer URLs of a fixture, and the directory that
// holds their volumes.
func storedCluster(t *testing.T, fixture, binary string, args []string) (*harness.Cluster, string) {
	address, dir := reserveStoredAddress(t, fixture), harness.TempDir(t)
	cluster := harness.NewCluster(t, harness.Options{Args: args}, binary, binary, binary)
	for i, s := range cluster.Members {
		s.PeerURL = fmt.Sprintf("http://%s:%d", address, storedPort+i)
		s.DataDir = filepath.Join(dir, s.Name, "data")
		harness.Must(t, os.Mkdir(volumeOf(s), 0o700))
	}
	for _, s := range cluster.Members {
		s.Cluster = cluster.Initial()
	}
	return cluster, dir
}

func writeStoredState(t *testing.T, commit string, state releasedState, separateWAL bool) {
	fixture := commit + "/" + state.name
	cluster, dir := storedCluster(t, fixture, releasedBinary(t, commit), state.args)
	lead(t, runWithKey(t, cluster, separateWAL), cluster.Members[0])
	s := cluster.Members[2]
	harness.WriteFile(t, filepath.Join(dir, "id"), fmt.Sprint(memberID(t, s)), 0o600)
	state.begin(t, cluster, s)
	cluster.Kill()
	packFixture(t, fixture, dir)
}

func testStoredState(t *testing.T, commit string, state releasedState, separateWAL bool) {
	if *writeReleaseFlag != "" {
		writeStoredState(t, commit, state, separateWAL)
		return
	}
	fixture := commit + "/" + state.name
	cluster, dir := storedCluster(t, fixture, "", state.args)
	unpackFixture(t, fixture, dir)
	for _, s := range cluster.Members {
		s.AddArgs(walDirFlag(s)...)
		harness.WriteFile(t, s.LogPath, "", 0o600)
	}
	s := cluster.Members[2]
	if !state.alone {
		harness.Must(t, (&harness.Cluster{Members: cluster.Others(s)}).Run())
	}
	id := succeeds(strconv.ParseUint(string(succeeds(os.ReadFile(filepath.Join(dir, "id")))), 10, 64))
	state.finish(t, cluster, s, id)
}

const storedLease = 0x1ea5e

var syncedValue = strings.Repeat("synced, ", 256)

// beginKilled leaves lease countdowns and sync marks in a part of the WAL that the store lacks.
func beginKilled(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	client := httpClient(t, s)
	succeeds(client.Put(timeout(t), "leased", "", grantFixedLease(t, client, storedLease)))
	// The encoded fields countdown_ids and countdown_final_term.
	ids := binary.LittleEndian.AppendUint64([]byte{0xc2, 0x3e, 8}, storedLease)
	final := binary.AppendUvarint([]byte{0xe0, 0x3e}, succeeds(memberStatus(s)).RaftTerm)
	lead(t, cluster, cluster.Members[1])
	awaitCondition(t, s, "its WAL has a final countdown and a later one", func() bool {
		_, later, _ := bytes.Cut(succeeds(os.ReadFile(firstSegmentOf(s))), final)
		return bytes.Contains(later, ids)
	})
	for _, key := range []string{"synced", "later", "last"} {
		succeeds(client.Put(timeout(t), key, syncedValue))
	}
	cluster.Kill()
}

func finishKilled(t *testing.T, cluster *harness.Cluster, s *harness.Server, _ uint64) {
	// Only the release's sync marks distinguish this hole from a torn write.
	wal := succeeds(os.ReadFile(firstSegmentOf(s)))
	damaged := slices.Clone(wal)
	clear(damaged[(bytes.Index(wal, []byte(syncedValue))/512+1)*512:][:512])
	harness.WriteFile(t, firstSegmentOf(s), string(damaged), 0o600)
	tool(t, "check", "--data-dir", s.DataDir).Expect(t, 3, "was synced up to")
	harness.WriteFile(t, firstSegmentOf(s), string(wal), 0o600)

	launchMembers(t, s)
	requireVoters(t, cluster, "last")
	sameHashes(t, cluster)
	// The term of the stored countdowns may be over, so they need not shorten the lease.
	lease := succeeds(httpClient(t, s).TimeToLive(timeout(t), storedLease, clientv3.WithAttachedKeys()))
	if lease.TTL < lease.GrantedTTL/2 || len(lease.Keys) != 1 {
		t.Errorf("the lease has lost its time or its key: %+v", lease)
	}
}

func completeRepair(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	id := memberID(t, s)
	damageAfterSnapshot(t, s)
	finishRepair(t, cluster, s, id)
	s.Kill()
	requireDataFile(t, s, "member/repair/history", "")
}

func reportOf(s *harness.Server) string { return filepath.Join(volumeOf(s), "report.json") }

func planOf(s *harness.Server) string { return filepath.Join(volumeOf(s), "plan.json") }

// planRecovery leaves two reports, and a plan that chooses `s` and is not applied yet.
func planRecovery(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	behind := cluster.Members[1]
	putDurably(t, behind, "before")
	behind.Kill()
	putDurably(t, s, "acknowledged")
	cluster.Kill()
	save := func(path string, args ...string) {
		harness.WriteFile(t, path, harness.Run(t, s.Binary, args...).Expect(t, 0, ""), 0o600)
	}
	for _, m := range []*harness.Server{behind, s} {
		save(reportOf(m), "recover", "inspect", "--data-dir", m.DataDir)
	}
	save(planOf(s), "recover", "plan", reportOf(behind), reportOf(s))
}

func applyRecoveryPlan(t *testing.T, cluster *harness.Cluster, s *harness.Server, id uint64) {
	recoverCommand(t, 0, "Chosen: "+s.Name, "plan", reportOf(cluster.Members[1]), reportOf(s))
	recoverCommand(t, 0, "", "apply", planOf(s), "--data-dir", s.DataDir, "--confirm")
	finishRecovery(t, cluster, s, id)
	requireKey(t, s, "acknowledged")
}

// completeRecovery recovers `s`, and lets the first member learn that this has removed it.
func completeRecovery(t *testing.T, cluster *harness.Cluster, s *harness.Server) {
	// A member records its removal only after it has saved a timeline ID.
	removed := cluster.Members[0]
	awaitCondition(t, removed, "it has saved a timeline ID", func() bool {
		identity := succeeds(os.ReadFile(filepath.Join(removed.DataDir, "member/wal/identity")))
		return !bytes.Contains(identity, []byte(" history=0 "))
	})
	beginRecovery(t, cluster, s)
	s.Restart(t)
	putOnce(t, s, "recovered")
	launchMembers(t, removed)
	awaitExitStatus(t, removed)
	s.Kill()
	requireDataFile(t, s, "member/recovery.done", "new_revision")
	requireDataFile(t, removed, "member/wal/identity", "removed=1")
}

func requireStillRecovered(t *testing.T, cluster *harness.Cluster, s *harness.Server, _ uint64) {
	// No peer runs, so only the identity file can tell the member of its removal.
	removed := cluster.Members[0]
	requireKept := keepsFiles(t, firstSegmentOf(removed), storeFileOf(removed))
	launchMembers(t, removed)
	awaitExitStatus(t, removed)
	awaitLogs(t, "removed from", removed)
	requireKept()

	launchMembers(t, s)
	requireVoters(t, &harness.Cluster{Members: []*harness.Server{s}}, "recovered")
}
