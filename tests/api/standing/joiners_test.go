// Package standing checks that a member votes and serves after procedures that work with etcd.
package standing

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func awaitPage(t *testing.T, s *harness.Server, url string) {
	t.Helper()
	harness.Await(t, "status 200 from "+url, func() bool {
		response, err := s.HTTP(5 * time.Second).Get(url)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
}

// put tolerates an election.
func put(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	harness.Await(t, "a put through "+s.Name, func() bool { return s.Etcdctl("put", key, "stored").Code == 0 })
}

func requireKey(t *testing.T, s *harness.Server, key string) {
	t.Helper()
	var result harness.Result
	harness.Await(t, "a read through "+s.Name, func() bool {
		result = s.Etcdctl("get", key)
		return result.Code == 0
	})
	result.Expect(t, 0, "stored")
}

// saveSnapshot returns the path of a snapshot with the key "saved".
func saveSnapshot(t *testing.T) string {
	t.Helper()
	source := harness.Start(t, harness.Options{})
	defer source.Kill()
	put(t, source, "saved")
	path := filepath.Join(harness.TempDir(t), "snapshot.db")
	source.Etcdctl("snapshot", "save", path).Expect(t, 0, "")
	return path
}

func restore(t *testing.T, program, source string, s *harness.Server, args ...string) {
	t.Helper()
	harness.Run(t, program, append([]string{"snapshot", "restore", source, "--name", s.Name, "--data-dir", s.DataDir,
		"--initial-cluster", s.Cluster, "--initial-advertise-peer-urls", s.PeerURL}, args...)...).Expect(t, 0, "")
}

// joinFirstMember starts the first member, and the others with --initial-cluster-state=existing.
// A bare majority must take writes before the rest start.
func joinFirstMember(t *testing.T, cluster *harness.Cluster) {
	t.Helper()
	first := cluster.Members[0]
	harness.Must(t, first.Launch())
	awaitPage(t, first, first.PeerURL+"/members")
	for i, s := range cluster.Members[1:] {
		s.Existing = true
		harness.Must(t, s.Launch())
		if i+1 == len(cluster.Members)/2 {
			harness.Must(t, s.WaitReady())
			put(t, s, "joined")
		}
	}
	harness.Must(t, cluster.WaitReady())
	for _, s := range cluster.Members {
		requireKey(t, s, "joined")
	}
}

func TestEmptyMembersJoinRestoredMember(t *testing.T) {
	t.Parallel()
	snapshot := saveSnapshot(t)
	for _, c := range []struct {
		program string
		size    int
		args    []string
	}{
		{harness.Chorad(t), 3, nil},
		{harness.Tool(t, "etcdutl"), 2, nil},
		{harness.Chorad(t), 5, []string{"--auto-rejoin"}},
	} {
		t.Run(fmt.Sprint(c.size, " members"), func(t *testing.T) {
			t.Parallel()
			cluster := harness.NewCluster(t, harness.Options{Args: c.args}, make([]string, c.size)...)
			restore(t, c.program, snapshot, cluster.Members[0])
			joinFirstMember(t, cluster)
			for _, s := range cluster.Members {
				requireKey(t, s, "saved")
			}
		})
	}
}

func TestEmptyMembersJoinRestoredMemberWithoutKeys(t *testing.T) {
	t.Parallel()
	source := harness.Start(t, harness.Options{})
	source.Etcdctl("role", "add", "saved").Expect(t, 0, "")
	path := filepath.Join(harness.TempDir(t), "snapshot.db")
	source.Etcdctl("snapshot", "save", path).Expect(t, 0, "")
	cluster := harness.NewCluster(t, harness.Options{Args: []string{"--auto-rejoin"}}, "", "", "")
	restore(t, harness.Chorad(t), path, cluster.Members[0])
	joinFirstMember(t, cluster)
	cluster.Members[2].Etcdctl("role", "list").Expect(t, 0, "saved")
}
