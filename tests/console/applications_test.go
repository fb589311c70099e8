package console

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"chorad.tests/console/browser"
)

func etcdctlPath() string {
	return filepath.Join(cmp.Or(os.Getenv("TOOLS"), "../../build/tools"), "etcdctl")
}

// etcdctl runs the real etcdctl against a member without authentication.
func (m *member) etcdctl(args ...string) {
	m.t.Helper()
	command := exec.Command(etcdctlPath(), args...)
	command.Env = []string{"ETCDCTL_ENDPOINTS=" + m.client(),
		"ETCDCTL_DIAL_TIMEOUT=" + patience.String(), "ETCDCTL_COMMAND_TIMEOUT=" + patience.String()}
	if output, err := command.CombinedOutput(); err != nil {
		m.t.Fatalf("etcdctl %q: %v: %s", args, err, output)
	}
}

func (m *member) addUser(name string, roles ...string) {
	m.t.Helper()
	m.call("/v3/auth/user/add", object{"name": name, "options": object{"no_password": true}})
	for _, role := range roles {
		m.call("/v3/auth/user/grant", object{"user": name, "role": role})
	}
}

// seeAll waits until the texts of the selected elements match the patterns, in order.
func (u *user) seeAll(selector string, patterns ...string) {
	u.t.Helper()
	u.until(fmt.Sprintf(`new RegExp(%s).test([...document.querySelectorAll(%s)].map((one) => one.innerText.replace(/\s+/g, " ").trim()).join("\n"))`,
		browser.Quote("^"+strings.Join(patterns, "\n")+"$"), browser.Quote(selector)))
}

func (u *user) closeDialog() {
	u.t.Helper()
	u.click("css:dialog footer button")
	u.until(`!document.querySelector("dialog")`)
}

// The Access page lists the applications, and keeps chorad's records out of the roles.
func TestApplications(t *testing.T) {
	m := start(t)
	m.etcdctl("role", "add", "registry")
	m.etcdctl("role", "grant-permission", "registry", "readwrite", "/chora/", "--prefix")
	m.etcdctl("role", "add", "viewer")
	m.etcdctl("role", "grant-permission", "viewer", "read", "/config/", "--prefix")
	m.addUser("agent", "registry", "viewer")
	for _, name := range []string{"expired", "it's:soon", "leaked", "password"} {
		m.addUser(name, "viewer")
	}
	m.addUser("admin", "root")
	m.addUser("member:m1:27a9")
	issued := func(name string, number, daysLeft int, kind string) string {
		until := time.Now().AddDate(0, 0, daysLeft)
		return fmt.Sprintf("client-cert:%s:%d:%d:%d:%s", name, number, until.AddDate(-1, 0, 0).Unix(), until.Unix(), kind)
	}
	for _, record := range []string{
		issued("agent", 0, 5, "user"), "revoked-client:agent:1", issued("agent", 1, 300, "user"),
		issued("expired", 0, -2, "user"), issued("it's:soon", 0, 10, "gateway"),
		issued("leaked", 0, 300, "user"), "revoked-client:leaked:1",
		"space-limit:/chora/=1000000", "revoked-peer:member:m9:1f",
	} {
		m.etcdctl("role", "add", record)
	}

	u := visit(t, m, "#/access")
	const date = `\d{4}-\d\d-\d\d`
	u.seeAll(".applications tbody tr",
		"agent read and write /chora/… read /config/… Expires "+date+" Commands…",
		"expired read /config/… Expired "+date+" Commands…",
		"it's:soon read /config/… Expires "+date+`, in \d+d \d+h gateway Commands…`,
		"leaked read /config/… Revoked Commands…",
		"password read /config/… None recorded Commands…")
	u.seeAll(".applications .warn", "2 certificates need renewal.*", "Expires .*")
	shoot(u, "-list")

	u.click("Commands: it's:soon")
	quoted := regexp.QuoteMeta(`'it'\''s:soon'`)
	u.seeAll("dialog pre", "chorad app renew "+quoted, "chorad app revoke "+quoted, "chorad app remove "+quoted)
	shoot(u, "-commands")
	u.closeDialog()
	u.click("New application")
	u.write("Name", "my app")
	u.write("Key prefix", "/my keys/")
	u.click("Read-only")
	u.seeAll("dialog pre", "chorad app add 'my app' --prefix '/my keys/' --read-only")
	shoot(u, "-add")
	u.closeDialog()

	u.click("Grant role: password")
	u.seeAll("dialog option", "registry")
	u.click("Cancel")
	u.until(`!/client-cert|revoked-|space-limit/.test(document.body.innerText)`)
	u.click("9 records of certificates, revocations and space limits")
	u.see("revoked-client:leaked:1")
	u.until(`!document.querySelector(".records button")`)
	shoot(u, "-records")

	u.to("#/query")
	u.warns("role delete revoked-client:leaked:1", "makes the revoked certificates valid again")
}

// warns enters a command on the Query page, and expects a warning instead of its result.
func (u *user) warns(command, warning string) {
	u.t.Helper()
	u.write("Command", command)
	u.press(kb.Escape)
	u.press(kb.Enter)
	u.see(warning)
}

// An application's permissions are complete even if its role is not among those shown.
func TestApplicationWithManyRoles(t *testing.T) {
	m := start(t)
	for i := range 201 {
		m.call("/v3/auth/role/add", object{"name": fmt.Sprintf("role%03d", i)})
	}
	m.etcdctl("role", "grant-permission", "role200", "read", "/last/", "--prefix")
	m.addUser("app", "role200")
	visit(t, m, "#/access").seeAll(".applications tbody tr", "app read /last/… None recorded Commands…")
}

// No click deletes root or a host's identity, or takes the root role from them.
func TestClusterUsersAreGuarded(t *testing.T) {
	m := start(t)
	m.call("/v3/auth/role/add", object{"name": "root"})
	for _, name := range []string{"admin", "member:m1:27a9", "root"} {
		m.addUser(name, "root")
	}
	u := visit(t, m, "#/access")
	u.click("Delete: User member:m1:27a9")
	u.seeAll("dialog pre", "chorad cluster remove m1")
	u.until(`!document.querySelector("dialog .loss")`)
	shoot(u, "-host")
	u.closeDialog()
	u.click("Delete: User root")
	u.see("The cluster needs root")
	u.closeDialog()
	u.until(`[...document.querySelectorAll(".cross")].map((one) => one.title).join() === "Revoke role root from admin"`)
	u.until(`document.querySelector("[aria-label='Delete: Role root']").disabled`)
	u.click("Delete: User admin")
	u.click("css:dialog .loss")
	u.until(`!document.querySelector("[aria-label='Delete: User admin']")`)

	u.to("#/query")
	u.warns("user revoke-role member:m1:27a9 root", "use chorad cluster remove")
	u.warns("user delete root", "Authentication requires the root user")
	u.warns("user delete member:m1:27a9", "use chorad cluster remove")
	u.warns("role delete root", "need this role")
	if roles := fmt.Sprint(m.call("/v3/auth/user/get", object{"name": "member:m1:27a9"})["roles"]); roles != "[root]" {
		t.Errorf("the host's roles are %s", roles)
	}
}
