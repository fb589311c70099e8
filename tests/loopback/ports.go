// Package loopback reserves ports of 127.0.0.1 for the servers that tests and benchmarks start.
//
// A program that listens on port 0 and closes the socket has reserved nothing: the kernel can give
// that port to the next listener or to an outgoing connection before the server binds it.
package loopback

import (
	"errors"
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

// claim returns EADDRINUSE if the port is reserved or has a listener.
func claim(locks *os.File, port int) error {
	if _, taken := claimed.LoadOrStore(port, nil); taken {
		return syscall.EADDRINUSE
	}
	lock := syscall.Flock_t{Type: syscall.F_WRLCK, Start: int64(port), Len: 1}
	if err := syscall.FcntlFlock(locks.Fd(), syscall.F_SETLK, &lock); errors.Is(err, syscall.EAGAIN) {
		return syscall.EADDRINUSE
	} else if err != nil {
		return fmt.Errorf("cannot lock %s: %w", lockPath, err)
	}
	listener, err := Listen(fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return err
	}
	return listener.Close()
}

// ReservePort reserves a free port, and the ports at these offsets from it, until the process exits.
func ReservePort(offsets ...int) (int, error) {
	locks, err := lockFile()
	if err != nil {
		return 0, fmt.Errorf("cannot reserve a port: %w", err)
	}
	for range 1000 {
		port := firstPort + rand.IntN(portCount)
		err := claim(locks, port)
		for _, offset := range offsets {
			if err == nil {
				err = claim(locks, port+offset)
			}
		}
		if err == nil {
			return port, nil
		} else if !errors.Is(err, syscall.EADDRINUSE) {
			return 0, fmt.Errorf("cannot reserve port %d: %w", port, err)
		}
	}
	return 0, fmt.Errorf("cannot reserve a port: nearly all from %d to %d are in use; stop other test runs",
		firstPort, firstPort+portCount-1)
}

// ReserveAddress is ReservePort for a caller that needs 127.0.0.1:PORT.
func ReserveAddress() (string, error) {
	port, err := ReservePort()
	return fmt.Sprint("127.0.0.1:", port), err
}
