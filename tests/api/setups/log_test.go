package setups

// Scripts find in the server log what they find in etcd's.

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// leaderChanges returns the member's lines about its leader, without their prefix.
func leaderChanges(s *harness.Server) (changes []string) {
	line := regexp.MustCompile(`"msg":"raft\.node: [0-9a-f]+ (\w+ leader [^"]*)"`)
	for _, match := range line.FindAllStringSubmatch(s.Log(), -1) {
		changes = append(changes, match[1])
	}
	return changes
}

func TestElectionIsLoggedAsByEtcd(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, harness.Options{}, "", harness.Tool(t, "etcd"))
	ours, etcd := cluster.Members[0], cluster.Members[1]
	var leader string
	harness.Await(t, "both members to log the same election", func() bool {
		a, b := leaderChanges(ours), leaderChanges(etcd)
		if len(a) == 0 || len(b) == 0 || a[len(a)-1] != b[len(b)-1] {
			return false
		}
		_, err := fmt.Sscanf(a[len(a)-1], "elected leader %s at term", &leader)
		return err == nil
	})
	etcd.Kill()
	ours.AwaitLog(t, " lost leader "+leader+" at term ")
	ours.AwaitLog(t, `"msg":"leader elected"`)
	ours.AwaitLog(t, `"msg":"lost leader"`)
}

func TestBoundPortsAreLogged(t *testing.T) {
	t.Parallel()
	const free = "http://127.0.0.1:0"
	s := harness.New(t, harness.Options{Args: []string{"--listen-client-urls", free + ",http://localhost:0",
		"--listen-client-http-urls", "http://127.0.0.2:0", "--listen-peer-urls", free,
		"--listen-metrics-urls", "http://0.0.0.0:0", "--listen-console-urls", free}})
	harness.Must(t, s.Launch())
	line := regexp.MustCompile(`"msg":"serving (?:client|peer) traffic.*"address":"http://([^"]*):(\d+)"`)
	harness.Await(t, "six listeners", func() bool { return len(line.FindAllString(s.Log(), -1)) == 6 })
	seen := map[string]bool{}
	for _, match := range line.FindAllStringSubmatch(s.Log(), -1) {
		address := net.JoinHostPort(strings.NewReplacer("0.0.0.0", "127.0.0.1", "localhost", "127.0.0.1").Replace(match[1]), match[2])
		conn, err := net.Dial("tcp", address)
		if err != nil || seen[address] {
			t.Fatalf("%s: the address is repeated, or %v", match[0], err)
		}
		conn.Close()
		seen[address] = true
	}
}
