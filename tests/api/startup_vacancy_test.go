package api

// A directory returns after a rejoin or a recovery has removed its member ID.

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// forgetHistoryID makes a stopped member look as if it had never learned the ID.
func forgetHistoryID(t *testing.T, s *harness.Server) {
	t.Helper()
	history := regexp.MustCompile(`history=\w+ term=\w+|crc=\w+\n|first=1 `)
	for _, dir := range []string{walDirOf(s), filepath.Join(s.DataDir, "member/kv")} {
		path := filepath.Join(dir, "identity")
		text, err := os.ReadFile(path)
		mustCall(t)(text, err)
		text = history.ReplaceAllFunc(text, func(field []byte) []byte {
			if field[0] != 'h' {
				return nil
			}
			return []byte("history=0 term=0")
		})
		text = fmt.Appendf(text, "crc=%08x\n", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
		harness.Must(t, os.WriteFile(path, text, 0o600))
	}
}

func TestStartupFillsVacancyOfRejoin(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, autoRejoin)
	s := follower(t, cluster)
	id := memberID(t, s)
	s.Kill()
	forgetHistoryID(t, s)
	volume := copyVolume(t, s)
	emptyVolume(t, s)
	launchMembers(t, s)
	// The joiner asks for its addition one heartbeat after the removal.
	client := httpClient(t, cluster.Others(s)[0])
	awaitCondition(t, s, "the removal of its old ID", func() bool {
		list, err := client.MemberList(timeout(t))
		return err == nil && !slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.ID == id })
	})

	replaceVolume(t, s, volume)
	launchMembers(t, s)
	requireNewID(t, cluster, s, id, "before")
	requireDataInLost(t, s)
}

func TestStartupLeavesVacancyOfRecovery(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKey(t, false, autoRejoin)
	s := recoverFirstMember(t, cluster)[0]
	forgetHistoryID(t, s)
	launchMembers(t, s)
	requireExitStatus1(t, s)
	awaitLogs(t, "permanently removed", s)
	if pathExists(filepath.Join(s.DataDir, "lost")) {
		t.Error("the data was moved aside")
	}
}

// The member rejoins on an empty mount point, and then gets its volume from before the recovery.
func TestStartupKeepsDataOfEarlierHistory(t *testing.T) {
	t.Parallel()
	for _, hasID := range []bool{true, false} {
		runParallel(t, fmt.Sprint("history ID: ", hasID), func(t *testing.T) {
			cluster := clusterWithKey(t, false, autoRejoin)
			awaitCondition(t, cluster.Members[1], "a history ID", func() bool {
				text, _ := os.ReadFile(filepath.Join(walDirOf(cluster.Members[1]), "identity"))
				return !bytes.Contains(text, []byte("history=0 "))
			})
			s := recoverFirstMember(t, cluster)[0]
			if !hasID {
				forgetHistoryID(t, s)
			}
			volume := copyVolume(t, s)
			emptyVolume(t, s)
			launchMembers(t, s)
			awaitLogs(t, "rejoined the cluster", s)
			putOnce(t, s, "after")

			replaceVolume(t, s, volume)
			launchMembers(t, s)
			requireExitStatus1(t, s)
			if pathExists(filepath.Join(s.DataDir, "lost")) {
				t.Error("the data was moved aside")
			}
		})
	}
}
