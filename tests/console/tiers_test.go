// This file holds the equivalents of tests/api/harness, which this module cannot import.

package console

import (
	"cmp"
	"os"
	"syscall"
	"testing"
	"time"

	"chorad.tests/loopback"
)

// patience limits every wait. It is far above the server's own timeouts.
const patience = time.Minute

// release reports whether the tests run in the release tier.
func release() bool { return os.Getenv("CHORAD_RELEASE") == "1" }

// size returns full in the release tier, and short otherwise.
func size[T any](short, full T) T {
	if release() {
		return full
	}
	return short
}

// timing reports whether limits on latency and CPU time apply. Only `scripts/bench --only limits`
// turns them on, for the tests in time-limits.txt.
func timing() bool { return os.Getenv("CHORAD_TIMING") == "1" }

// await waits until the condition holds, and ends the test if that takes longer than patience.
func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out after %v waiting for %s", patience, what)
		}
	}
}

// useTmpfs moves the temporary files of the members and the browser to tmpfs, so that other
// programs cannot delay their syncs. The release tier stays on the disk.
func useTmpfs() (remove func()) {
	const shm, minFree = "/dev/shm", 3 << 30
	var fs syscall.Statfs_t
	if release() || syscall.Statfs(shm, &fs) != nil || fs.Bavail*uint64(fs.Bsize) < minFree {
		return func() {}
	}
	dir, err := os.MkdirTemp(shm, cmp.Or(os.Getenv("CHORAD_SHM_PREFIX"), "chorad-console-"))
	if err != nil {
		return func() {}
	}
	os.Setenv("TMPDIR", dir)
	return func() { os.RemoveAll(dir) }
}

// freePort reserves a port of 127.0.0.1, and the ports at these offsets from it.
func freePort(offsets ...int) int {
	port, err := loopback.ReservePort(offsets...)
	if err != nil {
		panic(err)
	}
	return port
}
