package removal

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// The chart's Job runs this command before Kubernetes replaces the pods from the highest number down.
func TestCheckUpgrade(t *testing.T) {
	t.Parallel()
	pattern := fmt.Sprintf("http://127.2.%d.1{}:%d", subnets.Add(1), harness.FreePorts(t, 1)[0])
	c := harness.NewCluster(t, harness.Options{}, "", "", "")
	for n, s := range c.Members {
		s.AddArgs("--listen-metrics-urls", strings.Replace(pattern, "{}", strconv.Itoa(n), 1))
	}
	check := func(installed, size int, hash string) harness.Result {
		return harness.Run(t, harness.Chorad(t), "cluster", "check-upgrade", "--timeout=1ms",
			strconv.Itoa(size), pattern, "old", hash, strings.Repeat("name=url,", installed))
	}
	await := func(code int, text string) {
		t.Helper()
		harness.Await(t, text, func() bool {
			got := check(3, 3, "new")
			return got.Code == code && strings.Contains(got.Stdout+got.Stderr, text)
		})
	}

	check(0, 3, "new").Expect(t, 0, "not checked: the release is not installed")
	check(3, 3, "old").Expect(t, 0, "not checked: the pod template has the recorded hash")
	check(5, 1, "old").Expect(t, 1, "1 of 5 members running")
	check(5, 3, "new").Expect(t, 1, "2 of 5 members running")
	check(5, 3, "old").Expect(t, 1, "no pod responds")

	harness.Must(t, c.Run())
	c.Members[2].Kill()
	await(0, "no pod that stays is down below a ready one")
	c.Members[2].Restart(t)
	c.Members[0].Kill()
	await(1, ".10 is not ready, and the upgrade would also stop")

	// Without a quorum, a member still responds, and the upgrade may be its fix.
	c.Members[1].Kill()
	await(0, "no pod reports that it is ready")
}
