// Package loopback gives out the ports of 127.0.0.1 to all Go suites and to the benchmark.
//
// A program that listens on port 0 and closes the socket has reserved nothing: the kernel can give
// that port to the next listener or to an outgoing connection before the server binds it.
package loopback

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// The ports are below the kernel's ephemeral range, so that a restarted server finds its own free
// again. They are above 10080, to which Chromium refuses to connect.
const firstPort, portCount = 10100, 21900

// Test processes run concurrently, and a stopped server does not hold its ports. So each process
// locks one byte of a shared file for each port that it has given out, until it exits.
var (
	// The path is set before a test can change TMPDIR.
	lockPath = filepath.Join(os.TempDir(), fmt.Sprint("chorad-test-ports-", os.Getuid()))
	lockFile = sync.OnceValues(func() (*os.File, error) { return os.OpenFile(lockPath, os.O_CREATE|os.O_WRONLY, 0o600) })
	// A process's own locks do not exclude each other.
	claimed sync.Map
)

func claim(locks *os.File, port int) bool {
	lock := syscall.Flock_t{Type: syscall.F_WRLCK, Start: int64(port), Len: 1}
	if _, taken := claimed.LoadOrStore(port, nil); taken || syscall.FcntlFlock(locks.Fd(), syscall.F_SETLK, &lock) != nil {
		return false
	}
	listener, err := Listen(fmt.Sprint("127.0.0.1:", port))
	return err == nil && listener.Close() == nil
}

// ReservePort reserves a free port, and the ports at these offsets from it, until the process exits.
func ReservePort(offsets ...int) (int, error) {
	locks, err := lockFile()
	if err != nil {
		return 0, fmt.Errorf("cannot reserve a port: %w", err)
	}
	for range 1000 {
		port := firstPort + rand.IntN(portCount)
		free := claim(locks, port)
		for _, offset := range offsets {
			free = free && claim(locks, port+offset)
		}
		if free {
			return port, nil
		}
	}
	return 0, fmt.Errorf("cannot reserve a port: nearly all from %d to %d are in use; end other test runs",
		firstPort, firstPort+portCount-1)
}

// ReserveAddress is ReservePort for a caller that needs 127.0.0.1:PORT.
func ReserveAddress() (string, error) {
	port, err := ReservePort()
	return fmt.Sprint("127.0.0.1:", port), err
}
