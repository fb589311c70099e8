package console

import "testing"

const onlyLogin = `document.querySelector("dialog[open] [name=username]") &&
	!/etcdserver|Unsaved/.test(document.body.innerText) &&
	![...document.querySelectorAll(".bad, .fault")].some((one) => one.getClientRects().length)`

// Before the first attempt, no page shows an error behind the login dialog.
func TestLoginShowsNoError(t *testing.T) {
	m := start(t)
	m.put("/login/a", "after the login")
	u := visit(t, m, "#/access")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	// Requests that were sent before the dialog appeared fail a little later.
	check := func() {
		t.Helper()
		u.see("Authentication is required")
		u.must(u.tab.Do(`new Promise((resolve) => setTimeout(resolve, 300))`, new(any)))
		u.until(onlyLogin)
	}
	u.see("Authentication is disabled")
	turnOn(m)
	u.press("r")
	check()
	for _, place := range []string{"#/access", "#/cluster", "#/leases", "#/keys?in=/login/&key=/login/a"} {
		u.open(place)
		check()
	}
	shoot(u, "-first")
	login(u, "root", "root")
	u.see("after the login")
}
