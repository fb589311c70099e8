// Package startup tests members that start with lost, outdated or damaged data: rejoins, repairs
// and recoveries.
package startup

// Helpers for the tests of what a member does at startup, or when it finds damage.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const (
	requireAllFlag = "--bootstrap-require-all"
	// How long a test watches for an action that must not happen.
	observationTime = 2 * time.Second
)

var fastElections = []string{"--heartbeat-interval=30", "--election-timeout=300"}

func clusterWithKey(t *testing.T, separateWAL bool, args ...string) *harness.Cluster {
	t.Helper()
	return harness.RunWithKey(t, harness.NewCluster(t, harness.Options{Args: args}, harness.ThreeMembers...), separateWAL)
}

// withEachWALDir is harness.ForEachWALDir with a running cluster whose stores have the key. A rejoin
// would not keep a store that was killed before its first flush.
func withEachWALDir(t *testing.T, args []string, test func(*testing.T, *harness.Cluster)) {
	harness.ForEachWALDir(t, func(t *testing.T, separate bool) {
		cluster := clusterWithKey(t, separate, args...)
		for _, s := range cluster.Members {
			harness.AwaitCondition(t, s, "it has flushed the key", func() bool {
				store, _ := os.ReadFile(harness.StoreFileOf(s))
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
	harness.MustRun(t, "cp", "-a", "--sparse=always", harness.VolumeOf(s), copied)
	return copied
}

func replaceVolume(t *testing.T, s *harness.Server, copied string) {
	t.Helper()
	s.Kill()
	harness.Must(t, errors.Join(os.RemoveAll(harness.VolumeOf(s)), os.Rename(copied, harness.VolumeOf(s))))
}

func requireExitStatus1(t *testing.T, s *harness.Server) {
	t.Helper()
	if status := harness.AwaitExitStatus(t, s); status != 1 {
		t.Fatalf("%s: want exit status 1, got %d\n%s", s.Name, status, s.LogTail(10))
	}
}

func lastLogLine(s *harness.Server) string {
	log := strings.TrimSpace(s.Log())
	return log[strings.LastIndexByte(log, '\n')+1:]
}

// requireWritesContinue checks that the cluster keeps accepting writes, without an alarm.
func requireWritesContinue(t *testing.T, at *harness.Server) {
	t.Helper()
	client := harness.NewClient(t, at)
	for until := time.Now().Add(observationTime); time.Now().Before(until); time.Sleep(observationTime / 10) {
		// An election may fail single requests, which harness.PutOnce repeats.
		if list, err := client.AlarmList(harness.Context(t)); err == nil && len(list.Alarms) > 0 {
			t.Fatalf("alarms: %v", list.Alarms)
		}
		harness.PutOnce(t, at, "continued")
	}
}

// nearlyFillDisk leaves 8 MiB free on the disk of a running member, and returns the file that
// takes the rest. It first waits for the next WAL segment, which the member allocates in the
// background, because the free space changes until then.
func nearlyFillDisk(t *testing.T, disk string, s *harness.Server) (ballast string) {
	t.Helper()
	harness.AwaitCondition(t, s, "it has allocated its next WAL segment", func() bool {
		// On tmpfs, fallocate sets the size last.
		next, err := os.Stat(filepath.Join(harness.WALDirOf(s), "0.tmp"))
		return err == nil && next.Size() > 0
	})
	var space syscall.Statfs_t
	harness.Must(t, syscall.Statfs(disk, &space))
	ballast = filepath.Join(disk, "ballast")
	harness.MustRun(t, "fallocate", "-l", fmt.Sprint(int64(space.Bavail)*space.Bsize-8<<20), ballast)
	return ballast
}
