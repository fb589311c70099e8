// Package hostrestore checks `chorad cluster restore` and `chorad cluster init --from`.
package hostrestore

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"chorad.tests/api/harness"
)

const (
	ready     = "ready to serve client requests"
	abandoned = "this restore was abandoned"
)

type host = harness.ManagedHost

// put returns the revision of the write.
func put(h *host, key string) int64 {
	h.T.Helper()
	out := h.Etcdctl("put", key, "value", "-w", "fields").Expect(h.T, 0, `"Revision"`)
	revision, err := strconv.ParseInt(regexp.MustCompile(`"Revision" : (\d+)`).FindStringSubmatch(out)[1], 10, 64)
	harness.Must(h.T, err)
	return revision
}

func saveSnapshot(h *host) string {
	h.T.Helper()
	path := filepath.Join(harness.Memory(h.T), "a snapshot.db")
	h.Etcdctl("snapshot", "save", path).Expect(h.T, 0, "")
	return path
}

func backUpNow(h *host) {
	h.T.Helper()
	harness.Run(h.T, h.Binary, "backup", "now", "--endpoints", "https://"+h.Port(0), "--cacert", h.File("ca.pem"),
		"--cert", h.File("admin.pem"), "--key", h.File("admin.key")).Expect(h.T, 0, "is stored")
}

// restore runs the command on a stopped host, starts its member, and returns the output.
func restore(h *host, args ...string) string {
	h.T.Helper()
	out := h.Run(append([]string{"restore"}, args...)...)
	h.FinishSetup()
	return out
}

// requireRefusal checks that the member exits before it serves, with the status that systemd does not restart.
func requireRefusal(h *host, advice string) {
	h.T.Helper()
	r := harness.Run(h.T, "sh", "-c", h.Command)
	if r.Code != 78 || strings.Contains(r.Stderr, ready) {
		h.T.Fatalf("%s: exit code %d\n%s", h.Name, r.Code, r.Stderr)
	}
	harness.RequireText(h.T, r.Stderr, abandoned, advice)
}

func identity(h *host) string {
	return regexp.MustCompile(`member:[^"]+`).FindString(string(h.Read("host.json")))
}

// requireHostUsers checks that authentication is on, and that exactly these hosts have a user.
func requireHostUsers(hosts ...*host) {
	h := hosts[0]
	h.T.Helper()
	h.Etcdctl("auth", "status").Expect(h.T, 0, "Status: true")
	got := regexp.MustCompile(`member:\S+`).FindAllString(h.Etcdctl("user", "list").Expect(h.T, 0, ""), -1)
	var want []string
	for _, other := range hosts {
		want = append(want, identity(other))
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		h.T.Fatalf("the hosts' users are %v, want %v", got, want)
	}
}

func requireOldCopies(h *host, pattern string, count int) {
	h.T.Helper()
	found, err := filepath.Glob(filepath.Join(h.Dir, pattern))
	harness.Must(h.T, err)
	if len(found) != count {
		h.T.Fatalf("%s: want %d matches of %s, got %v", h.Name, count, pattern, found)
	}
}

func removeData(h *host) {
	harness.Must(h.T, os.RemoveAll(filepath.Join(h.Dir, "data")))
}
