package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
)

// Turning users on, step by step; then one of them sees what is hers, as long as it is.
func TestAccess(t *testing.T) {
	m := start(t)
	m.put("/hers/a", "hers: old")
	m.put("/seen/a", "to read")
	m.put("/others/a", "secret")
	for _, step := range [][2]string{
		{"role/add", `{"name": "dev"}`}, {"role/grant", `{"name": "dev", "perm": {"permType": "READWRITE", "key": "` + encode("/hers/") + `", "range_end": "` + encode("/hers0") + `"}}`},
		{"role/grant", `{"name": "dev", "perm": {"permType": "READ", "key": "` + encode("/seen/a") + `"}}`},
		{"user/add", `{"name": "alice", "password": "a"}`}, {"user/grant", `{"user": "alice", "role": "dev"}`},
	} {
		if _, err := m.try("/v3/auth/"+step[0], step[1]); err != nil {
			t.Fatal(err)
		}
	}
	u := visit(t, m, "#/access")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)", "403 (Forbidden)", "429 (Too Many Requests)"}
	u.see("Authentication is disabled")
	u.click("New user…")
	u.write("Password", "r")
	u.press(kb.Enter)
	u.until(`document.querySelector(".steps li .ok")`)
	u.click("css:.steps li:nth-child(2) button")
	u.click("Enable authentication…")
	u.click("Enable authentication")
	login(u, "root", "r")
	u.see("Logged in as root")
	u.see("/hers/…")

	// She sees what is hers, and nothing tells her of the rest.
	a := visit(t, m, "#/keys")
	a.expected = u.expected
	login(a, "alice", "wrong")
	a.see("authentication failed")
	// The next try has to wait, which the page does by itself.
	login(a, "alice", "a")
	a.until(`document.querySelectorAll(".item").length > 0`)
	hidden := `!document.body.innerText.includes("others") && !document.body.innerText.includes("secret")`
	for _, one := range []struct{ place, seen string }{
		{"#/keys?in=/", "hers/"}, {"#/search?any=a", "/hers/a"}, {"#/changes?from=1", "/hers/a"}, {"#/keys?in=/seen/&key=/seen/a", "to read"},
	} {
		a.to(one.place)
		a.see(one.seen)
		a.until(hidden)
	}
	a.until(`![...document.querySelectorAll("button")].some((one) => ["Edit", "New key"].includes(one.textContent.trim()))`)
	a.write("Go to a key or folder", "/")
	a.until(`document.querySelector("#suggest")?.innerText.includes("hers") && ` + hidden)
	a.press(kb.Escape)
	a.to("#/query")
	a.write("Command", "get /")
	a.until(`document.querySelector(".words")?.innerText.includes("/hers/") && ` + hidden)
	a.press(kb.Escape)
	a.to("#/keys?in=/others/&key=/others/a")
	a.see("permission denied")
	// Files have what she may read, and bring what she may write.
	dir := t.TempDir()
	a.must(a.tab.Downloads(dir))
	a.to("#/keys")
	a.see("2 keys")
	a.click("Export")
	if lines := saved(t, dir, "keys"); len(lines) != 3 || lines[0]["k"] != "/hers/a" || lines[1]["k"] != "/seen/a" {
		t.Errorf("alice has exported %v", lines)
	}
	a.importFile(`{"k":"/hers/b","v":"new"}` + "\n" + `{"k":"/others/a","v":"new"}` + "\n" + `{"k":"/seen/a","v":"new"}`)
	a.click("Preview")
	a.see("2 not allowed by your roles")
	a.click("Import")
	a.see("1 key imported")

	// Her role is taken away while she looks.
	a.to("#/keys?in=/hers/&key=/hers/a")
	a.see("hers: old")
	u.click("Revoke role dev from alice")
	a.see("permission denied")
	a.until(`!document.body.innerText.includes("hers: old")`)
}

// A token that ends during an edit costs a login, and no text. Setting the password ends it.
func TestTokenEnds(t *testing.T) {
	m := start(t)
	m.put("/token/a", "old")
	turnOn(m)
	u := visit(t, m, "#/keys?in=/token/&key=/token/a")
	u.expected = append([]string{"401 (Unauthorized)", "400 (Bad Request)"}, away...)
	login(u, "root", "root")
	u.click("Edit")
	u.edit("written for long")
	m.token = m.call("/v3/auth/authenticate", object{"name": "root", "password": "root"})["token"].(string)
	m.call("/v3/auth/user/changepw", object{"name": "root", "password": "root"})
	m.token = ""
	m.kill()
	m.again()
	u.see("Authentication is required. Unsaved edits are kept.")
	u.until(`document.querySelector(".CodeMirror").innerText.includes("written for long")`)
	login(u, "root", "root")
	u.click("Review")
	u.click("Save")
	u.see("Saved as revision")
}

// turnOn has the cluster ask for users: root, by that password.
func turnOn(m *member) {
	m.t.Helper()
	m.call("/v3/auth/user/add", object{"name": "root", "password": "root"})
	m.call("/v3/auth/user/grant", object{"user": "root", "role": "root"})
	m.call("/v3/auth/enable", object{})
}

func secretFile(t *testing.T) string {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("of the members"), 0o600); err != nil {
		t.Fatal(err)
	}
	return secret
}

// Who comes next at the same tab finds nothing of who was there.
func TestLogout(t *testing.T) {
	m := start(t)
	m.put("/secret", "of root")
	for i := range 201 {
		m.call("/v3/auth/role/add", object{"name": fmt.Sprintf("role%03d", i)})
	}
	m.call("/v3/auth/user/add", object{"name": "bob", "password": "bob"})
	turnOn(m)
	u := visit(t, m, "#/access")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)", "403 (Forbidden)"}
	login(u, "root", "root")
	u.see("Only the first 200 users and roles are shown")
	u.to("#/query")
	for _, line := range []string{"user add carol:hidden", "get /secret"} {
		u.write("Command", line)
		u.press(kb.Escape)
		u.press(kb.Enter)
	}
	u.see("of root")
	u.until(`!localStorage["chorad.typed"].includes("hidden")`)
	u.click("User")
	u.click("Log out")
	login(u, "bob", "bob")
	u.until(`document.querySelector(".query") && !document.querySelector("dialog")`)
	u.until(`!document.body.innerText.includes("/secret") && !localStorage["chorad.typed"]`)
}

// A signed token is refused after any change of users or roles: the page asks to log in.
func TestSignedToken(t *testing.T) {
	m := start(t, "--auth-token", "jwt,sign-method=HS256,ttl=10m,priv-key="+secretFile(t))
	m.put("/signed/a", "seen")
	turnOn(m)
	u := visit(t, m, "#/access")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "root", "root")
	u.click("New role")
	u.write("Name", "dev")
	u.press(kb.Enter)
	u.see("No permissions")
	u.to("#/keys?in=/signed/&key=/signed/a")
	login(u, "root", "root")
	u.see("seen")
}

func login(u *user, name, password string) {
	u.t.Helper()
	u.see("Authentication is required")
	u.write("Name", name)
	u.write("Password", password)
	u.press(kb.Enter)
}

// Who tries passwords has to wait, longer each time; others needn't.
func TestFailures(t *testing.T) {
	m := start(t, "--bcrypt-cost", "4")
	for _, name := range []string{"root", "bob"} {
		m.call("/v3/auth/user/add", object{"name": name, "password": name})
	}
	m.call("/v3/auth/user/grant", object{"user": "root", "role": "root"})
	m.call("/v3/auth/enable", object{})
	refused := 0
	var failed time.Time // the delay of at least one second begins after this
	for tries := 0; refused == 0; tries++ {
		began := time.Now()
		_, err := m.try("/v3/auth/authenticate", `{"name": "root", "password": "wrong"}`)
		if err == nil || tries > 6 {
			t.Fatalf("try %d: %v", tries, err)
		}
		if strings.Contains(err.Error(), "try again in") {
			refused = tries
		} else {
			failed = began
		}
	}
	if _, err := m.try("/v3/auth/authenticate", `{"name": "root", "password": "root"}`); err == nil && time.Since(failed) < time.Second {
		t.Error("the right password needn't wait")
	}
	if token := m.call("/v3/auth/authenticate", object{"name": "bob", "password": "bob"})["token"]; token == nil {
		t.Error("bob gets no token")
	}
}

// A listener that only reads offers no change, and takes none.
func TestReadOnly(t *testing.T) {
	m := start(t, "--console-read-only")
	u := visit(t, m, "#/keys")
	u.see("read-only")
	u.until(`![...document.querySelectorAll("button")].some((one) => one.textContent.trim() === "New key")`)
	answer, err := http.Get(m.api + "/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	var all struct{ Paths map[string]any }
	if err := json.NewDecoder(answer.Body).Decode(&all); err != nil {
		t.Fatal(err)
	}
	reads := regexp.MustCompile(`^/v3/(auth/(authenticate|status|(role|user)/(get|list))|cluster/member/list|election/(leader|observe)|kv/range|` +
		`(kv/)?lease/(leases|timetolive)|maintenance/(hash|hashkv|snapshot|status)|watch)$`)
	refused := 0
	for path := range all.Paths {
		if reads.MatchString(path) {
			continue
		}
		refused++
		if _, err := m.try(path, "{}"); err == nil || !strings.Contains(err.Error(), "is read-only") {
			t.Errorf("%s: %v", path, err)
		}
	}
	for _, name := range []string{"defrag", "lead"} {
		if _, err := m.try("/console/v1/member/"+name, `{"id": "1"}`); err == nil || !strings.Contains(err.Error(), "is read-only") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if refused < 25 {
		t.Errorf("%d paths that change something: that can't be all", refused)
	}
}

// What a browser says of a member that isn't there.
var away = []string{"ERR_CONNECTION_REFUSED", "ERR_INCOMPLETE_CHUNKED_ENCODING", "ERR_CONNECTION_RESET", "ERR_EMPTY_RESPONSE"}

// A member that dies and comes back: the page says so, and goes on by itself.
func TestAway(t *testing.T) {
	m := start(t)
	m.put("/away/a", "1")
	u := visit(t, m, "#/keys?in=/away/")
	u.expected = away
	u.see("1 key")
	m.kill()
	u.see("This member is not responding")
	m.again()
	m.await()
	m.put("/away/b", "2")
	u.until(`!document.querySelector(".frame.offline") && document.querySelectorAll(".item").length === 2`)
}
