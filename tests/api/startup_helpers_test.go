package api

// Helpers for the tests of what a member does at startup, or when it finds damage.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const (
	requireAllFlag = "--bootstrap-require-all"
	// How long a test watches for an action that must not happen.
	observationTime = 2 * time.Second
)

var fastElections = []string{"--heartbeat-interval=30", "--election-timeout=300"}

// volumeOf is the directory that holds the data directory and a separate WAL directory.
func volumeOf(s *harness.Server) string { return filepath.Dir(s.DataDir) }

func separateWALOf(s *harness.Server) string { return filepath.Join(volumeOf(s), "wal") }

func pathExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func walDirOf(s *harness.Server) string {
	if pathExists(separateWALOf(s)) {
		return separateWALOf(s)
	}
	return filepath.Join(s.DataDir, "member/wal")
}

// walDirFlag is empty for a member without a separate WAL directory.
func walDirFlag(s *harness.Server) []string {
	if pathExists(separateWALOf(s)) {
		return []string{"--wal-dir", separateWALOf(s)}
	}
	return nil
}

func firstSegmentOf(s *harness.Server) string {
	return filepath.Join(walDirOf(s), "0000000000000000-0000000000000000.wal")
}

// runWithKey starts three members, which then know each other and have the key "before".
func runWithKey(t *testing.T, cluster *harness.Cluster, separateWAL bool) *harness.Cluster {
	t.Helper()
	for _, s := range cluster.Members {
		if separateWAL {
			harness.Must(t, os.Mkdir(separateWALOf(s), 0o700))
			s.AddArgs(walDirFlag(s)...)
		}
	}
	harness.Must(t, cluster.Run())
	awaitSources(t, cluster)
	putOnce(t, cluster.Members[0], "before")
	requireVoters(t, cluster, "before")
	return cluster
}

func clusterWithKey(t *testing.T, separateWAL bool, args ...string) *harness.Cluster {
	t.Helper()
	return runWithKey(t, harness.NewCluster(t, harness.Options{Args: args}, three...), separateWAL)
}

func runParallel(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		test(t)
	})
}

// forEachWALDir runs a test without and with --wal-dir. One of the two, selected by the
// test's name and the seed, is left to the release tier.
func forEachWALDir(t *testing.T, test func(t *testing.T, separate bool)) {
	selected := (uint64(crc32.ChecksumIEEE([]byte(t.Name())))+harness.Seed(t))%2 == 0
	for name, separate := range map[string]bool{"default WAL": false, "separate WAL": true} {
		runParallel(t, name, func(t *testing.T) {
			if separate != selected {
				harness.ReleaseOnly(t)
			}
			test(t, separate)
		})
	}
}

// withEachWALDir is forEachWALDir with a running cluster whose stores have the key. A rejoin
// would not keep a store that was killed before its first flush.
func withEachWALDir(t *testing.T, args []string, test func(*testing.T, *harness.Cluster)) {
	forEachWALDir(t, func(t *testing.T, separate bool) {
		cluster := clusterWithKey(t, separate, args...)
		for _, s := range cluster.Members {
			awaitCondition(t, s, "it has flushed the key", func() bool {
				store, _ := os.ReadFile(storeFileOf(s))
				return strings.Contains(string(store), "before")
			})
		}
		test(t, cluster)
	})
}

// copyVolume kills the member and returns a copy of its files.
func copyVolume(t *testing.T, s *harness.Server) string {
	t.Helper()
	s.Kill()
	copied := filepath.Join(harness.TempDir(t), "volume")
	mustRun(t, "cp", "-a", "--sparse=always", volumeOf(s), copied)
	return copied
}

func replaceVolume(t *testing.T, s *harness.Server, copied string) {
	t.Helper()
	s.Kill()
	harness.Must(t, errors.Join(os.RemoveAll(volumeOf(s)), os.Rename(copied, volumeOf(s))))
}

func emptyVolume(t *testing.T, s *harness.Server) {
	t.Helper()
	emptyMembers(t, s)
	if wal := separateWALOf(s); pathExists(wal) {
		harness.Must(t, errors.Join(os.RemoveAll(wal), os.Mkdir(wal, 0o700)))
	}
}

// keepsFiles returns a check that the files have not been deleted. They may have moved.
func keepsFiles(t *testing.T, paths ...string) (check func()) {
	t.Helper()
	var files []*os.File
	for _, path := range paths {
		file, err := os.Open(path)
		mustCall(t)(file, err)
		t.Cleanup(func() { file.Close() })
		files = append(files, file)
	}
	return func() {
		t.Helper()
		for _, file := range files {
			info, err := file.Stat()
			mustCall(t)(info, err)
			if info.Sys().(*syscall.Stat_t).Nlink == 0 {
				t.Fatalf("%s was deleted", file.Name())
			}
		}
	}
}

// crashAtCall runs a stopped member, and kills it before its first call `op` on a path that
// contains `match`. `env` has further settings of libfaultio.
func crashAtCall(t *testing.T, s *harness.Server, op, match string, env ...string) {
	t.Helper()
	s.SetEnv(append(env, "LD_PRELOAD="+faultLibrary(t), "FAULTIO_OP="+op, "FAULTIO_NTH=1",
		"FAULTIO_KILL=1", "FAULTIO_MATCH="+match)...)
	launchMembers(t, s)
	s.SetEnv()
	if status := awaitExitStatus(t, s); status != -1 {
		t.Fatalf("%s exited with status %d before the %s\n%s", s.Name, status, op, s.LogTail(10))
	}
}

// crashAtRename is crashAtCall for a rename to `target` in the data directory.
func crashAtRename(t *testing.T, s *harness.Server, target string, env ...string) {
	t.Helper()
	crashAtCall(t, s, "rename", filepath.Join(s.DataDir, target), env...)
}

func awaitCondition(t *testing.T, s *harness.Server, what string, holds func() bool) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), holds) {
		t.Fatalf("%s: timed out waiting until %s\n%s", s.Name, what, s.LogTail(10))
	}
}

func awaitClientPort(t *testing.T, s *harness.Server) {
	t.Helper()
	awaitCondition(t, s, "it listens", func() bool {
		conn, err := net.Dial("tcp", s.Endpoint)
		return err == nil && conn.Close() == nil
	})
}

// awaitStatusResponse waits until a member with data has started, with or without a quorum.
func awaitStatusResponse(t *testing.T, s *harness.Server) {
	t.Helper()
	awaitClientPort(t, s)
	awaitCondition(t, s, "it responds to Status", func() bool {
		_, err := memberStatus(s)
		return err == nil
	})
}

func passesProbe(s *harness.Server, path string) bool {
	status, _ := clientPage(s, path)
	return status == http.StatusOK
}

// leaveOneWithoutLeader kills the members and restarts the first.
func leaveOneWithoutLeader(t *testing.T, members []*harness.Server) {
	t.Helper()
	for _, s := range members {
		s.Kill()
	}
	launchMembers(t, members[0])
	awaitStatusResponse(t, members[0])
}

// awaitExitStatus returns -1 if a signal has killed the member.
func awaitExitStatus(t *testing.T, s *harness.Server) int {
	t.Helper()
	awaitCondition(t, s, "it exits", func() bool { return !s.Alive() })
	var exit *exec.ExitError
	if errors.As(s.ExitError(), &exit) {
		return exit.ExitCode()
	}
	return 0
}

func requireExitStatus1(t *testing.T, s *harness.Server) {
	t.Helper()
	if status := awaitExitStatus(t, s); status != 1 {
		t.Fatalf("%s: want exit status 1, got %d\n%s", s.Name, status, s.LogTail(10))
	}
}

func lastLogLine(s *harness.Server) string {
	log := strings.TrimSpace(s.Log())
	return log[strings.LastIndexByte(log, '\n')+1:]
}

// awaitVoters waits until `at` lists every member as a voter, and none of the IDs `gone`.
func awaitVoters(t *testing.T, cluster *harness.Cluster, at *harness.Server, gone ...uint64) {
	t.Helper()
	client := httpClient(t, at)
	var last string
	exited := func(s *harness.Server) bool { return !s.Alive() }
	listed := harness.Eventually(harness.Patience(), func() bool {
		if slices.ContainsFunc(cluster.Members, exited) {
			return true
		}
		list, err := client.MemberList(timeout(t), clientv3.WithSerializable())
		if err != nil {
			last = err.Error()
			return false
		}
		last = fmt.Sprint(list.Members)
		for _, m := range list.Members {
			if m.IsLearner || slices.Contains(gone, m.ID) {
				return false
			}
		}
		return len(list.Members) == len(cluster.Members)
	})
	if i := slices.IndexFunc(cluster.Members, exited); i >= 0 {
		s := cluster.Members[i]
		t.Fatalf("%s has exited with status %d\n%s", s.Name, awaitExitStatus(t, s), s.LogTail(10))
	}
	if !listed {
		t.Fatalf("want %d voters without %d, but %s lists %s", len(cluster.Members), gone, at.Name, last)
	}
}

// requireVoters checks that all members run, vote and have the key.
func requireVoters(t *testing.T, cluster *harness.Cluster, key string) {
	t.Helper()
	for _, s := range cluster.Members {
		awaitCondition(t, s, "it is ready", func() bool { return !s.Alive() || passesProbe(s, "/readyz") })
		awaitVoters(t, cluster, s)
		requireKey(t, s, key)
	}
}

// requireNewID waits until the member has rejoined under an ID other than `old`.
func requireNewID(t *testing.T, cluster *harness.Cluster, s *harness.Server, old uint64, key string) {
	t.Helper()
	awaitVoters(t, cluster, cluster.Others(s)[0], old)
	requireVoters(t, cluster, key)
	sameHashes(t, cluster)
}

func requireDataInLost(t *testing.T, s *harness.Server) {
	t.Helper()
	wal := filepath.Join(s.DataDir, "lost/member/wal")
	if pathExists(separateWALOf(s)) {
		wal = filepath.Join(separateWALOf(s), "lost")
	}
	segments, _ := filepath.Glob(filepath.Join(wal, "*.wal"))
	if len(segments) == 0 || !pathExists(filepath.Join(s.DataDir, "lost/member/kv/data.mdb")) {
		t.Fatalf("%s has not kept its store and WAL in lost/", s.Name)
	}
}

// requireWritesContinue checks that the cluster keeps accepting writes, without an alarm.
func requireWritesContinue(t *testing.T, at *harness.Server) {
	t.Helper()
	client := httpClient(t, at)
	for until := time.Now().Add(observationTime); time.Now().Before(until); time.Sleep(observationTime / 10) {
		// An election may fail single requests, which putOnce repeats.
		if list, err := client.AlarmList(timeout(t)); err == nil && len(list.Alarms) > 0 {
			t.Fatalf("alarms: %v", list.Alarms)
		}
		putOnce(t, at, "continued")
	}
}
