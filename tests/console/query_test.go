package console

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"chorad.tests/console/browser"
)

// typed has a line run, and waits until its answer has a text in it.
func (u *user) typed(line, answer string) {
	u.t.Helper()
	u.write("Command", line)
	u.press(kb.Escape)
	u.press(kb.Enter)
	u.until(`document.querySelector(".ask [role=alert]") || document.querySelector("dialog[open]") || document.querySelector(".entry:last-child .line")?.textContent === ` + browser.Quote(line))
	asks := false
	u.must(u.tab.Do(`!!document.querySelector(".ask [role=alert]")`, &asks))
	if asks {
		u.press(kb.Enter)
	}
	if answer == "" {
		return
	}
	u.until(`document.querySelector(".entry:last-child .line")?.textContent === ` + browser.Quote(line) + ` && [...document.querySelector(".entry:last-child").children].slice(1).some((one) => one.innerText.includes(` + browser.Quote(answer) + `))`)
}

// The lines that users of etcdctl type answer as etcdctl does.
func TestQuery(t *testing.T) {
	m := start(t) // It compacts, which would break tests that share the member.
	u := visit(t, m, "#/query")
	u.expected = []string{"/v3/kv/compaction"}
	for _, line := range []struct{ typed, answer string }{
		{"put /query/a 'one two'", "OK"},
		{"get /query/a", "/query/a\none two"},
		{"put /query/b $'\\x41\\n'", "OK"},
		{"get /query/ --prefix --keys-only", "/query/a\n/query/b"},
		{"get /query/ --prefix --keys-only | count", "2"},
		{"get /query/ --prefix --print-value-only | grep one", "one two"},
		{"get /query/a -w json", `"kvs":[{"key":"L3F1ZXJ5L2E=","create_revision":`},
		{"endpoint status --cluster -w table", "is leader"},
		{"member list -w table", "started"},
		{"lease list", "leases"},
		{"user list", ""},
		{"user add jörg:größe", "User jörg created"},
		{"get", "Usage: get KEY [END]"},
		{"put x", "Usage: put KEY VALUE"},
		{"get x --nothing", "unknown flag: --nothing"},
		{"compact 99999999", "future revision"},
		{"del /query/ --prefix", "2"},
	} {
		u.typed(line.typed, line.answer)
	}
	u.write("Command", "get /que")
	u.see("/query")
}

func TestQueryDisarmsAlarms(t *testing.T) {
	m := start(t)
	u := visit(t, m, "#/query")
	m.call("/v3/maintenance/alarm", object{"action": "ACTIVATE", "alarm": "NOSPACE",
		"memberID": m.call("/console/v1/session", object{})["member"]})
	u.typed("alarm list", "alarm:NOSPACE")
	u.typed("endpoint health", "is unhealthy")
	u.typed("endpoint health --cluster", "is unhealthy")
	u.warns("alarm disarm", "changes the cluster")
	u.typed("alarm disarm", "alarm:NOSPACE")
	if left := m.call("/v3/maintenance/alarm", object{"action": "GET"})["alarms"]; left != nil {
		t.Errorf("the alarms %v are still active", left)
	}
}

// A substitution cannot delete anything that the user has not confirmed.
func TestQueryConfirmsSubstitutions(t *testing.T) {
	m := start(t)
	for key, value := range map[string]string{"/a/1": "", "/b/1": "", "/b/2": "", "/folder": "/a/"} {
		m.put(key, value)
	}
	u := visit(t, m, "#/query")
	u.typed("put /count $(del /b/ --prefix)", "needs confirmation")

	u.warns("del $(get /folder --print-value-only) --prefix", "deletes 1 key")
	m.put("/folder", "/b/")
	u.press(kb.Enter)
	await(t, "the deletion of /a/", func() bool { return m.count("/a/") == "" })
	if count := m.count("/b/"); count != "2" {
		t.Errorf("/b/ has %q keys, want 2", count)
	}
}

func TestQuerySubstitutesExactBytes(t *testing.T) {
	m := start(t)
	u := visit(t, m, "#/query")
	for i, value := range []string{`{"name": "a b", "n": 1}`, "it's | $(x) \\n\n\tend", "\xff\x00größe"} {
		m.put("/from", value)
		to := fmt.Sprint("/to/", i)
		u.typed("put "+to+` "$(get /from --print-value-only)"`, "OK")
		m.wantValues(t, map[string]string{to: value})
	}
	m.fill("/many/", 2001)
	u.typed(`put /one "$(get /many/ --prefix --keys-only --limit 1)"`, "OK")
	u.typed(`put $(get /one --print-value-only)/x $'\u00e9\101'`, "OK")
	m.wantValues(t, map[string]string{"/one": "/many/000000", "/many/000000/x": "éA"})
	u.typed(`put /all "$(get /many/ --prefix)"`, "only some of its keys")
}

// A line is refused, before it writes, if it would do something else than in a shell.
func TestQueryRefusesWhatItCannotDo(t *testing.T) {
	m := start(t)
	m.put("/a", "1")
	u := visit(t, m, "#/query")
	u.expected = []string{"/v3/kv/put"}
	for _, line := range []struct{ typed, answer string }{
		{"del /a > /dev/null", "operator > is not supported"},
		{"put /a <<< 2", "operator <<< is not supported"},
		{"put /b $(put /a 2) ; get /a", "operator ; is not supported"},
		{`put /a "$HOME"`, "operator $ is not supported"},
		{"put /a $$", "operator $ is not supported"},
		{"del /a # a comment", "operator # is not supported"},
		{"del / /0 /b", "too many arguments"},
		{"del /\u00a0/b", "0"},
		{`txn <<< $'\nput /a \xff\n'`, "not UTF-8"},
		{`txn <<< $'\nput /a 2' 3`, "one word"},
		{"del / /0 --from-key", "conflicting ranges"},
		{"del / --prefix=no", "use true or false"},
		{"del / --prefix=0", "0"},
		{"put /a 2 | sort", "Supported pipes"},
		{"put /a 2 -w yaml", "invalid value"},
		{"put /a 2 --ignore-value", "value is provided"},
		{"get /a --order=up", "invalid value"},
		{"get /a | grep -c a", "Supported pipes"},
		{"get /a | grep -v", "Supported pipes"},
		{"get /a | grep -c", "Supported pipes"},
		{"watch /a | grep a", "neither pipes"},
		{"put /a $(user passwd root)", "needs confirmation or input"},
		{"lease keep-alive 1234", "lease not found"},
	} {
		u.typed(line.typed, line.answer)
	}
	u.warns(`txn <<< $'\n"del" /a\n'`, "deletes up to 1 existing key")
	m.wantValues(t, map[string]string{"/a": "1"})
}

func TestQueryChangesTheNamedUsersPassword(t *testing.T) {
	m := start(t)
	for _, name := range []string{"root", "team", "team:ci"} {
		m.call("/v3/auth/user/add", object{"name": name, "password": "old"})
	}
	m.call("/v3/auth/user/grant", object{"user": "root", "role": "root"})
	u := visit(t, m, "#/query")
	u.typed("user passwd team:ci", "")
	u.write("Password", "new")
	u.press(kb.Enter)
	u.see("Password updated")
	m.call("/v3/auth/enable", object{})
	m.call("/v3/auth/authenticate", object{"name": "team", "password": "old"})
	m.call("/v3/auth/authenticate", object{"name": "team:ci", "password": "new"})
}

// What the documentation has people type for a cluster in containers runs here, too.
func TestDocumentedLines(t *testing.T) {
	m := start(t)
	u := visit(t, m, "#/query")
	dir := t.TempDir()
	u.must(u.tab.Downloads(dir))
	for _, line := range []struct{ typed, answer string }{
		{"etcdctl put /chora/a 1", "OK"},
		{"etcdctl get /chora/a", "/chora/a\n1"},
		{"docker-compose exec etcd1 etcdctl get /chora/ --prefix --keys-only", "/chora/a"},
		{"etcdctl del /chora/a", "1"},
		{"etcdctl endpoint health", "is healthy: successfully committed proposal: took ="},
		{"etcdctl endpoint health --cluster", "is healthy"},
		{"etcdctl endpoint status --cluster -w json", `"Status":{"header":{"cluster_id":`},
		{"etcdctl compact $(etcdctl endpoint status --write-out=json | jq -r '.[].Status.header.revision')", "compacted revision 3"},
		{"etcdctl defrag", "Finished defragmenting"},
		{"etcdctl defrag --cluster", "Finished defragmenting"},
		{"etcdctl alarm list", ""},
		{"etcdctl alarm disarm", ""},
		{"etcdctl snapshot save /tmp/snapshot.db", "Snapshot saved as snapshot.db"},
		{"etcdctl snapshot restore backup.db --name etcd1 --initial-cluster etcd1=http://etcd1:2380 --data-dir /etcd-data", "Run it in a shell"},
		{"etcdctl role add dev", "Role dev created"},
		{"etcdctl role grant-permission dev readwrite /chora/ --prefix", "Role dev updated"},
		{"etcdctl user add bob:secret", "User bob created"},
		{"etcdctl user add root", ""},
	} {
		u.typed(line.typed, line.answer)
	}
	u.write("Password", "secret")
	u.press(kb.Enter)
	u.see("User root created")
	u.typed("etcdctl user grant-role root dev", "Role dev is granted to user root")
	u.typed("etcdctl lease grant 100", "granted with TTL(100s)")
	lease := ""
	u.must(u.tab.Do(`document.querySelector(".entry:last-child pre").innerText.split(" ")[1]`, &lease))
	for _, line := range []struct{ typed, answer string }{
		{"etcdctl put --lease=" + lease + " /chora/b 2", "OK"},
		{"etcdctl lease timetolive " + lease + " --keys", "attached keys([/chora/b])"},
		{"etcdctl lease keep-alive " + lease, "keepalived with TTL(100)"},
		{"etcdctl lease revoke " + lease, "revoked"},
		{"etcdctl --user=root:secret get /chora/ --prefix | count", "0"},
	} {
		u.typed(line.typed, line.answer)
	}
	u.typed("etcdctl watch /chora/ --prefix", "")
	u.until(`document.querySelector(".entry:last-child button.plain") && [...document.querySelectorAll("button")].some((one) => one.textContent === "Stop")`)
	// The page does not show when its watch is open.
	await(t, "the watch to print /chora/c", func() (seen bool) {
		m.put("/chora/c", "3")
		u.must(u.tab.Do(`document.querySelector(".entry:last-child").innerText.includes("/chora/c")`, &seen))
		return seen
	})
	u.click("Stop")
	u.typed("etcdctl check perf --auto-compact --auto-defrag", " writes")
	u.click("Stop")
	u.see("Defragmented")
	if m.count("/etcdctl-check-perf/") != "" {
		t.Error("the check has left keys")
	}
	u.until(`!localStorage["chorad.typed"].includes("secret")`)
	await(t, "the download of the snapshot", func() bool {
		info, err := os.Stat(filepath.Join(dir, "snapshot.db"))
		return err == nil && info.Size() >= 10000
	})
}

// A transaction that was built by clicks answers as the same one does by etcdctl.
func TestBuildTransaction(t *testing.T) {
	m := shared(t)
	m.put("/build/a", "it's 1")
	u := visit(t, m, "#/query")
	u.click("Transaction…")
	choose := func(label, value string) {
		t.Helper()
		u.until(`(() => {
			const select = [...document.querySelectorAll("dialog select")].filter((one) => one.getAttribute("aria-label") === ` + browser.Quote(label) + `).at(-1);
			if (!select) return false;
			select.value = ` + browser.Quote(value) + `;
			select.dispatchEvent(new Event("change"));
			return true;
		})()`)
	}
	u.until(`document.querySelector("dialog fieldset")`)
	u.must(u.tab.Do(`{
		const select = document.querySelector("dialog select");
		select.value = "VALUE";
		select.dispatchEvent(new Event("change"));
	}`, nil))
	u.write("css:fieldset:nth-child(1) input[aria-label=Key]", "/build/a")
	u.write("css:fieldset:nth-child(1) input[aria-label=Value]", "it's 1")
	u.write("css:fieldset:nth-child(2) input[aria-label=Key]", "/build/b")
	u.write("css:fieldset:nth-child(2) input[aria-label=Value]", `two "words"`)
	u.click("Add: Then")
	u.until(`document.querySelector("fieldset:nth-child(2) .row:nth-child(3) input[aria-label=Key]")`)
	choose("Type", "get")
	u.until(`document.querySelectorAll("dialog select[aria-label='Range']").length === 2`)
	choose("Range", "prefix")
	u.write("css:fieldset:nth-child(2) .row:nth-child(3) input[aria-label=Key]", "/build/")
	u.see(`value("/build/a") = "it's 1"`)
	u.until(`/get .*\/build\//.test(document.querySelector("dialog .command pre").innerText)`)
	script, byHTTP := "", ""
	u.must(u.tab.Do(`document.querySelector("dialog .command pre").innerText`, &script))
	u.click("curl")
	u.until(`document.querySelector("dialog .command pre").innerText.includes("curl ")`)
	u.must(u.tab.Do(`document.querySelector("dialog .command pre").innerText`, &byHTTP))
	u.click("Insert command")
	u.press(kb.Enter)
	u.see("SUCCESS")
	answer := ""
	u.must(u.tab.Do(`document.querySelector(".entry:last-child pre").innerText`, &answer))
	if wanted := "SUCCESS\n\nOK\n\n/build/a\nit's 1\n/build/b\ntwo \"words\""; strings.TrimSpace(answer) != wanted {
		t.Errorf("the answer is %q, wanted %q", answer, wanted)
	}
	if _, err := exec.LookPath("curl"); err == nil {
		if printed, err := exec.Command("sh", "-c", byHTTP).Output(); err != nil || !strings.Contains(string(printed), `"succeeded":true`) {
			t.Errorf("curl says %q (%v) for\n%s", printed, err, byHTTP)
		}
	}
	tools := os.Getenv("TOOLS")
	if tools == "" {
		tools = "../../build/tools"
	}
	if _, err := os.Stat(tools + "/etcdctl"); err != nil {
		t.Skip("no etcdctl to compare with: tests/tools/build makes it")
	}
	shell := exec.Command("sh", "-c", script)
	shell.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"), "ETCDCTL_ENDPOINTS="+m.client(),
		"ETCDCTL_DIAL_TIMEOUT="+patience.String(), "ETCDCTL_COMMAND_TIMEOUT="+patience.String())
	if printed, err := shell.CombinedOutput(); err != nil || strings.TrimSpace(string(printed)) != strings.TrimSpace(answer) {
		t.Errorf("etcdctl says %q, the page %q (%v) for\n%s", printed, answer, err, script)
	}
}

// All that a range can have is built, and found again in the line.
func TestBuildRange(t *testing.T) {
	m := shared(t)
	m.fill("/range/", 5)
	u := visit(t, m, "#/query")
	u.click("Range…")
	u.write("css:dialog input[aria-label=Key]", "/range/")
	u.write("Limit", "2")
	u.must(u.tab.Do(`for (const [label, value] of [["Return", "keys"], ["Sort by", "KEY"], ["Order", "DESCEND"]]) {
		const select = document.querySelector("dialog select[aria-label='" + label + "']");
		select.value = value;
		select.dispatchEvent(new Event("change"));
	}`, nil))
	u.see("--order=DESCEND --keys-only")
	u.click("go")
	u.see("clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend)")
	u.click("Insert command")
	u.press(kb.Enter)
	u.see("/range/000004\n/range/000003\n… the first 2 of 5")
}
