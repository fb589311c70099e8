package main

// Tests the logic of fleet-faulty, without processes.

import "testing"

func TestNamesCulprit(t *testing.T) {
	expect(t, "with a port", namesCulprit("from 127.0.0.10:4711", "127.0.0.10"), true)
	expect(t, "a longer address", namesCulprit("from 127.0.0.102.", "127.0.0.10"), false)
	expect(t, "a folder", namesCulprit(`"`+faultyFolder+`" is full`, faultyAgentName), true)
}

// The members must accept as many clients as the leak assumes.
func TestFaultyLimits(t *testing.T) {
	for _, agents := range []int{10, 200, 2000, 10000} {
		limits := faultyLimitsFor(agents)
		expect(t, "clients", limits.files-min(limits.files/4, 4096)-150, limits.connections)
	}
}
