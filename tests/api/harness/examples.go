package harness

import (
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ExampleAgents builds the agents in docs/examples, and returns the command of each language.
func ExampleAgents(t testing.TB) map[string][]string {
	t.Helper()
	return BuildExampleAgents(t, filepath.Join(Root(), "docs/examples"))
}

// BuildExampleAgents does the same for a copy of that folder.
func BuildExampleAgents(t testing.TB, examples string) map[string][]string {
	t.Helper()
	binary := filepath.Join(Memory(t), "agent")
	Run(t, "go", "build", "-C", filepath.Join(examples, "go"), "-ldflags=-s -w",
		"-o", binary, ".").Expect(t, 0, "")
	return map[string][]string{"go": {binary}, "python": {filepath.Join(examples, "python/agent.py")}}
}

// AgentEndpoints rotates a list of endpoints with commas, so that the Python agent of this
// namespace begins at the one that was first.
func AgentEndpoints(namespace, list string) string {
	endpoints := strings.Split(list, ",")
	split := len(endpoints) - int(crc32.ChecksumIEEE([]byte(namespace))%uint32(len(endpoints)))
	return strings.Join(slices.Concat(endpoints[split:], endpoints[:split]), ",")
}
