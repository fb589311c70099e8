package api

// A directory without a history ID returns while its peer URL is vacant.

import (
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
	history := regexp.MustCompile(`history=\w+ term=\w+|crc=\w+\n`)
	for _, dir := range []string{walDirOf(s), filepath.Join(s.DataDir, "member/kv")} {
		path := filepath.Join(dir, "identity")
		text, err := os.ReadFile(path)
		mustCall(t)(text, err)
		text = history.ReplaceAllFunc(text, func(field []byte) []byte {
			if field[0] == 'c' {
				return nil
			}
			return []byte("history=0 term=0")
		})
		text = fmt.Appendf(text, "crc=%08x\n", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
		mustCall(t)(nil, os.WriteFile(path, text, 0o600))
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
