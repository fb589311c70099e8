package harness

import (
	"testing"

	"chorad.tests/loopback"
)

// FreePortWith reserves a port of 127.0.0.1, and the ports at these offsets from it.
func FreePortWith(t testing.TB, offsets ...int) int {
	t.Helper()
	port, err := loopback.ReservePort(offsets...)
	Must(t, err)
	return port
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
