// These tests check that Changes and a key's history show when and by whom a key was changed.

package console

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/console/browser"
)

// Patterns for the cells of a row.
const (
	timeCell    = ` (\S+ )?\d\d:\d\d:\d\d `
	addressCell = ` 127\.0\.0\.1:\d+`
)

func startAudited(t *testing.T) *member {
	t.Helper()
	return start(t, "--audit-log", t.TempDir())
}

// auditedCluster starts three members, each with its own audit log.
func auditedCluster(t *testing.T) []*member {
	t.Helper()
	t.Parallel()
	peers := []int{freePort(), freePort(), freePort()}
	initial := fmt.Sprintf("m1=http://127.0.0.1:%d,m2=http://127.0.0.1:%d,m3=http://127.0.0.1:%d", peers[0], peers[1], peers[2])
	var members []*member
	for i, peer := range peers {
		dir := t.TempDir()
		m := begin(t, dir, fmt.Sprint("m", i+1), peer, "--initial-cluster", initial, "--audit-log", filepath.Join(dir, "audit"),
			"--heartbeat-interval", "200", "--election-timeout", "5000")
		t.Cleanup(m.stop)
		members = append(members, m)
	}
	for _, m := range members {
		m.await()
	}
	return members
}

// change makes a request, and returns its revision.
func (m *member) change(method, key string) string {
	m.t.Helper()
	return m.call("/v3/kv/"+method, object{"key": encode(key)})["header"].(object)["revision"].(string)
}

// addWriter enables authentication, adds a user that may write below the prefix, and logs that user in.
func addWriter(m *member, name, prefix string) {
	m.t.Helper()
	m.call("/v3/auth/role/add", object{"name": "writer"})
	m.call("/v3/auth/role/grant", object{"name": "writer", "perm": object{
		"permType": "READWRITE", "key": encode(prefix), "range_end": encode(prefix[:len(prefix)-1] + "0")}})
	m.call("/v3/auth/user/add", object{"name": name, "password": "secret"})
	m.call("/v3/auth/user/grant", object{"user": name, "role": "writer"})
	turnOn(m)
	m.token = m.call("/v3/auth/authenticate", object{"name": name, "password": "secret"})["token"].(string)
}

// seeRows waits until the elements match the patterns, one each. Commas in their text are ignored.
func (u *user) seeRows(selector string, patterns ...string) {
	u.t.Helper()
	u.until(fmt.Sprintf(`new RegExp(%s).test([...document.querySelectorAll(%q)]
		.map((row) => row.innerText.replace(/\s+/g, " ").replaceAll(",", "").trim()).join("\n"))`,
		browser.Quote("^"+strings.Join(patterns, "\n")+"$"), selector))
}

// holdSearches counts the page's searches of the audit logs in `searches`. They wait until it calls release().
func (u *user) holdSearches() {
	u.t.Helper()
	u.must(u.tab.Do(`{
		const real = fetch;
		const released = new Promise((resolve) => { window.release = resolve; });
		window.searches = 0;
		window.fetch = (path, request) => (path.endsWith("/audit")
			? (searches++, released.then(() => real(path, request))) : real(path, request));
	}`, nil))
}

func TestAuthors(t *testing.T) {
	m := startAudited(t)
	const name = "<b>alice</b>"
	addWriter(m, name, "/who/")
	m.change("put", "/who/<i>a</i>")
	m.change("put", "/who/<i>a</i>")
	m.call("/v3/kv/put", object{"key": encode("/who/expires"), "lease": m.call("/v3/lease/grant", object{"TTL": "3"})["ID"]})
	await(t, "the lease's expiry", func() bool { return m.count("/who/e") == "" })
	lease := m.call("/v3/lease/grant", object{"TTL": "600"})["ID"]
	m.call("/v3/kv/put", object{"key": encode("/who/revoked"), "lease": lease})
	m.call("/v3/lease/revoke", object{"ID": lease})
	m.change("deleterange", "/who/<i>a</i>")
	author := timeCell + name + addressCell

	u := visit(t, m, "#/changes?heartbeats=1")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "root", "root")
	deletes := []string{"8" + author + " deleted /who/<i>a</i>", "7" + author + " lease revoked /who/revoked",
		"5" + timeCell + "– – lease expired /who/expires"}
	u.seeRows("a.recent", deletes[0], deletes[1], "6"+author+" put /who/revoked", deletes[2],
		"4"+author+" put /who/expires", "3"+author+" put /who/<i>a</i>")
	shoot(u, "-recent")
	u.click("Deletes")
	u.seeRows("a.recent", deletes...)
	u.click("css:a.recent")
	u.seeRows(".version", "8"+timeCell+"deleted "+name+addressCell, "3"+timeCell+"0 B "+name+addressCell, "2 .*")
	shoot(u, "-history")
	u.to("#/changes?from=4&heartbeats=1")
	u.seeRows(".changed", "- /who/<i>a</i> deleted 8"+author, "- /who/expires lease expired 5"+strings.TrimSuffix(timeCell, " "))
	shoot(u, "-comparison")

	u.click("Live")
	u.see("Waiting for changes")
	await(t, "a live change", func() (seen bool) {
		m.change("put", "/who/live")
		u.must(u.tab.Do(`!!document.querySelector(".event")`, &seen))
		return seen
	})
	u.seeRows(".event:last-child", `\d+`+author+" put /who/live 0 B")
}

// Without the audit log or the root role, the pages show revisions and times, and a hint.
func TestAuthorsUnknown(t *testing.T) {
	for hint, flags := range map[string][]string{
		"Start the members with --audit-log": nil,
		"needs the root role":                {"--audit-log", t.TempDir()},
	} {
		t.Run(hint, func(t *testing.T) {
			m := start(t, flags...)
			m.change("put", "/who/a")
			m.change("deleterange", "/who/a")
			u := visit(t, m, "#/leases")
			if flags != nil {
				m.change("put", "/secret")
				u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
				addWriter(m, "alice", "/who/")
				u.open("#/changes")
				login(u, "alice", "secret")
			}
			u.to("#/changes")
			u.seeRows("a.recent", "3"+timeCell+"deleted or expired /who/a", "2"+timeCell+"put /who/a")
			u.see(hint)
			shoot(u, "-recent")
			u.to("#/changes?from=2")
			u.seeRows(".changed", "- /who/a deleted or expired 3"+strings.TrimSuffix(timeCell, " "))
			u.see(hint)
			u.to("#/history?key=/who/a")
			u.seeRows(".version", "3"+timeCell+"deleted or expired", "2"+timeCell+"0 B")
			u.see(hint)
		})
	}
}

// A change whose record is on an unreachable member gets no author.
func TestAuthorsMemberDown(t *testing.T) {
	members := auditedCluster(t)
	members[1].change("put", "/who/a")
	members[2].change("deleterange", "/who/a")
	members[0].await()
	members[2].kill()
	u := visit(t, members[0], "#/changes")
	u.expected = shaken
	u.seeRows("a.recent", "3"+timeCell+"no record deleted or expired /who/a", "2"+timeCell+"–"+addressCell+" put /who/a")
	u.see("The records of member m3 are missing: it is unreachable.")
}

// The audit log still has the changes that a compaction has removed.
func TestAuthorsAfterCompaction(t *testing.T) {
	m := startAudited(t)
	m.change("put", "/who/a")
	m.change("deleterange", "/who/a")
	m.change("put", "/other")
	m.call("/v3/kv/compaction", object{"revision": m.change("put", "/other"), "physical": true})
	u := visit(t, m, "#/changes?in=/who/")
	u.seeRows("a.recent", "3"+timeCell+"–"+addressCell+" deleted /who/a")
	u.click("css:a.recent")
	u.seeRows(".version", "3"+timeCell+"deleted"+addressCell, "2"+timeCell+"value compacted"+addressCell)
	u.see("Only the audit log has the change")
}

// The rows appear before the search ends. Heartbeats hide neither older changes nor their authors.
func TestAuthorsBehindHeartbeats(t *testing.T) {
	m := startAudited(t)
	// The first search would already return rare changes, so these have a lease.
	lease := m.call("/v3/lease/grant", object{"TTL": "600"})["ID"]
	for i := range 20 {
		m.call("/v3/kv/put", object{"key": encode(fmt.Sprint("/who/old", i)), "lease": lease})
	}
	for range 1010 {
		m.change("put", "/who/health")
	}
	u := visit(t, m, "#/leases")
	u.holdSearches()
	u.to("#/changes?heartbeats=1")
	u.seeRows("a.recent", append([]string{"1031" + timeCell + "… put /who/health"},
		slices.Repeat([]string{`\d+` + timeCell + `… put /who/old\d+`}, 20)...)...)
	u.write("css:input[name=from]", "12")
	u.must(u.tab.Do(`release()`, nil))
	u.seeRows("a.recent", slices.Repeat([]string{`\d+` + timeCell + "–" + addressCell + " put .*"}, 21)...)
	u.until(`searches === 3 && document.querySelector("input[name=from]").value === "12"`)
	u.to("#/history?key=/who/health&at=900")
	u.seeRows(".version[aria-selected=true]", "900"+timeCell+"0 B"+addressCell)
	u.until(`searches === 4`)
}

// The endpoint finds the newest changes among more keys than it searches in one step.
func TestRecentEndpoint(t *testing.T) {
	m := startAudited(t)
	m.fill("/many/", 4200)
	for _, key := range []string{"/many/004199", "/many/002048", "/many/000000", "/many/002047"} {
		m.change("deleterange", key)
	}
	m.change("put", "/many/003000")
	m.change("put", "/many0")
	response := m.call("/console/v1/recent", object{"prefix": "/many/", "limit": 6})
	var got []string
	for _, item := range response["items"].([]any) {
		got = append(got, fmt.Sprint(item.(object)["k"], " ", item.(object)["deleted"] == true))
	}
	want := []string{"/many/003000 false", "/many/002047 true", "/many/000000 true", "/many/002048 true", "/many/004199 true", "/many/004100 false"}
	if !slices.Equal(got, want) || response["more"] != true {
		t.Errorf("got %q and more=%v, want %q and more", got, response["more"], want)
	}

	addWriter(m, "alice", "/many/")
	if _, err := m.try("/console/v1/audit", `{"prefix": "/many/"}`); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("a search without the root role: %v", err)
	}
}
