package console

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// startManaged starts a managed cluster of one host, whose root user has the password "root".
func startManaged(t *testing.T) *member {
	t.Helper()
	t.Parallel()
	dir, chorad := filepath.Join(t.TempDir(), "host"), os.Getenv("CHORAD")
	m := &member{t: t, console: fmt.Sprint("http://127.0.0.1:", freePort()), web: http.DefaultClient, log: &bytes.Buffer{},
		program: "sh", arguments: []string{"-c", `set -a; . "$0/chorad.env" && exec "$1"`, dir, chorad}}
	// The host also uses the three ports after --port.
	if output, err := exec.Command(chorad, "cluster", "init", "--dir", dir, "--name", "m1", "--host", "127.2.0.1",
		"--listen-metrics-urls", fmt.Sprint("http://127.0.0.1:", freePort()), "--port", fmt.Sprint(freePort(1, 2, 3)),
		"--listen-console-urls", m.console, "--bcrypt-cost", "4").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	m.again()
	t.Cleanup(m.stop)
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		if session, err := m.try("/console/v1/session", "{}"); err == nil && session["auth"] == true {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the member has not enabled authentication:\n%s", m.log)
		}
	}
	if output, err := exec.Command("sh", "-c", `. "$0/etcdctl.env" && echo root | "$1" user passwd root --interactive=false --dial-timeout "$2" --command-timeout "$2"`,
		dir, etcdctlPath(), patience.String()).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return m
}

// A managed cluster adds a member by invitation, and its host is not an application.
func TestManagedCluster(t *testing.T) {
	u := visit(t, startManaged(t), "#/cluster")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "root", "root")
	u.click("Add member")
	u.write("css:dialog [name=name]", "m2")
	u.seeAll("dialog pre", "chorad cluster invite m2", "chorad cluster join")
	shoot(u, "-invite")
	u.closeDialog()

	u.to("#/access")
	u.see("No applications.")
	u.click("css:[aria-label^='Delete: User member:m1:']")
	u.seeAll("dialog pre", "chorad cluster remove m1")
	u.closeDialog()
}
