package audit

// Checks that "chorad history" claims no more than it has searched.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// setClock restarts the member with a wall clock that is off by this much. The result sets it again.
func setClock(t *testing.T, s *harness.Server, offset time.Duration) func(time.Duration) {
	dir := harness.TempDir(t)
	library, file := filepath.Join(dir, "clock.so"), filepath.Join(dir, "offset")
	harness.MustRun(t, "cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", library,
		harness.Root()+"/tests/faults/faultclock.c", "-ldl")
	harness.Must(t, os.WriteFile(file, binary.NativeEndian.AppendUint64(nil, uint64(offset)), 0o600))
	s.Shutdown(t)
	s.SetEnv("LD_PRELOAD="+library, "FAULTCLOCK_FILE="+file)
	harness.Must(t, s.Run())
	return func(offset time.Duration) {
		// The member has mapped the file, so it must not be truncated.
		open, err := os.OpenFile(file, os.O_WRONLY, 0)
		harness.Must(t, err)
		_, err = open.Write(binary.NativeEndian.AppendUint64(nil, uint64(offset)))
		harness.Must(t, errors.Join(err, open.Close()))
	}
}

func deleteThrough(t *testing.T, s *harness.Server, key string) {
	harness.Await(t, "the delete", func() bool { return s.Etcdctl("del", key).Code == 0 })
}

func awaitOutput(t *testing.T, s *harness.Server, pattern string, args ...string) (out string) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		out = runHistory(t, s, args...).Expect(t, 0, "")
		return regexp.MustCompile(pattern).MatchString(out)
	}) {
		t.Fatalf("history %q lacks %q:\n%s", args, pattern, out)
	}
	return out
}

func TestSlowClockHidesNoDelete(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	s, slow := c.Members[0], c.Members[2]
	harness.PutOnce(t, s, "/a")
	setClock(t, slow, -time.Hour)
	deleteThrough(t, slow, "/a")
	awaitOutput(t, s, `(?s) delete +/a\n.*The clock of member `+slow.Name+` is (59m\d+s|1h0m0s) behind`, "/a", "--since", "10m")

	// Once the clock is right again, only the order of the lines shows when the delete was made.
	setClock(t, slow, 0)
	awaitOutput(t, s, ` delete +/a\n`, "/a", "--since", "10m")
}

func TestCorrectedClockHidesNoChange(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	s.SetArgs("--audit-log", harness.TempDir(t)) // has no line with the right time
	set := setClock(t, s, -time.Hour)
	harness.PutOnce(t, s, "/a")
	// Each round fills more than the chunk that a search reads or skips at once.
	mustPutMany(t, connect(t, s), "/"+strings.Repeat("k", 900), 1000)
	set(0)
	mustPutMany(t, connect(t, s), "/"+strings.Repeat("k", 900), 1000)
	r := awaitHistory(t, s, []string{"Put ok put:/a"}, "/a", "--since", "10m")
	harness.RequireText(t, fmt.Sprint(r.Notes), "was set forward")
}

func TestRemovedMemberIsAdmitted(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	s, removed := c.Members[0], c.Members[2]
	harness.PutOnce(t, s, "/a")
	deleteThrough(t, removed, "/a")
	id := fmt.Sprintf("%x", harness.MemberID(t, removed))
	harness.Await(t, "the removal", func() bool {
		r := s.Etcdctl("member", "remove", id)
		return r.Code == 0 || strings.Contains(r.Stderr, "not found")
	})
	awaitOutput(t, s, `(?s)\? +delete +/a\n.*A member was removed`, "/a")
	awaitOutput(t, s, `^No change was found for the key /b at any time.\n$`, "/b")
	harness.Await(t, "a leader", func() bool { return s.Etcdctl("put", "/other", "").Code == 0 })
	compact(t, connect(t, s))
	awaitOutput(t, s, `(?s)^The records are incomplete, and show no change for the key /b .*A member was removed`, "/b")
}

// ssh removes the quotes around a time that has blanks.
func TestUnquotedSince(t *testing.T) {
	t.Parallel()
	s := start(t, 1).Members[0]
	harness.PutOnce(t, s, "/a")
	for _, line := range []string{"--since 2h ago", "/a --since 2 hours ago", "--since 1h 30m ago /a",
		"--since 2020-01-31 12:00", "--since yesterday 12:00 UTC", "--since yesterday /a"} {
		awaitOutput(t, s, ` put +/a\n`, strings.Fields(line)...)
	}
	awaitOutput(t, s, `^No change was found for the key 5m since 2020-01-31T00:00:00.000Z.\n$`, "5m", "--since", "2020-01-31 UTC")
}
