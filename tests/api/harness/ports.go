package harness

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// The ports are below the kernel's range for outgoing connections, so that a restarted server
// finds its own free again.
const firstPort, portCount = 10000, 22000

// Test processes run concurrently, and a stopped server does not hold its ports. So each process
// locks one byte of a shared file for each port that it has given out, until it exits.
var ports struct {
	sync.Mutex
	locks *os.File
	given map[int]bool
}

func reservePort(port int) bool {
	lock := syscall.Flock_t{Type: syscall.F_WRLCK, Start: int64(port), Len: 1}
	if ports.given[port] || syscall.FcntlFlock(ports.locks.Fd(), syscall.F_SETLK, &lock) != nil {
		return false
	}
	ports.given[port] = true
	listener, err := Listen(fmt.Sprintf("127.0.0.1:%d", port))
	return err == nil && listener.Close() == nil
}

// FreePortWith reserves a port of 127.0.0.1, and the ports at these offsets from it.
func FreePortWith(t testing.TB, offsets ...int) int {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()
	if ports.locks == nil {
		path := filepath.Join(os.TempDir(), fmt.Sprint("chorad-test-ports-", os.Getuid()))
		locks, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
		Must(t, err)
		ports.locks, ports.given = locks, map[int]bool{}
	}
	for range 1000 {
		port := firstPort + rand.IntN(portCount)
		free := reservePort(port)
		for _, offset := range offsets {
			free = free && reservePort(port+offset)
		}
		if free {
			return port
		}
	}
	t.Fatal("no free port found")
	return 0
}

// FreePorts reserves n ports of 127.0.0.1.
func FreePorts(t testing.TB, n int) []int {
	t.Helper()
	found := make([]int, n)
	for i := range found {
		found[i] = FreePortWith(t)
	}
	return found
}
