package console

import "testing"

// A user without the root role sees their own roles and permissions, and no others.
func TestOwnPermissions(t *testing.T) {
	m := start(t)
	m.put("/app/a", "readable")
	for _, grant := range []struct{ role, kind, key, end string }{
		{"größe", "READWRITE", "/app/", "/app0"}, {"audit", "WRITE", "/log", ""}, {"other", "READ", "/hidden/", "/hidden0"},
	} {
		m.call("/v3/auth/role/add", object{"name": grant.role})
		m.call("/v3/auth/role/grant", object{"name": grant.role,
			"perm": object{"permType": grant.kind, "key": encode(grant.key), "range_end": encode(grant.end)}})
	}
	m.call("/v3/auth/user/add", object{"name": "dev", "password": "dev"})
	m.call("/v3/auth/user/grant", object{"user": "dev", "role": "größe"})
	m.call("/v3/auth/user/grant", object{"user": "dev", "role": "audit"})
	turnOn(m)
	u := visit(t, m, "#/access")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "dev", "dev")
	u.until(`[...document.querySelectorAll(".own tbody tr")].map((row) => row.innerText.replace(/\s+/g, " ")).sort().join() ===
		"/app/… read and write größe,/log write audit"`)
	u.until(`!/permission denied|hidden|New user/.test(document.body.innerText)`)
	u.click("/app/…")
	u.see("readable")

	// An empty list says whether permissions are the cause.
	for _, page := range []struct{ place, text string }{
		{"keys?in=/hidden/", "No permission to read keys with prefix /hidden/"},
		{"table?in=/app0", "No permission to read keys with prefix /app0"},
		{"search?any=a&in=/hidden/a", "No permission to read keys with prefix /hidden/a"},
		{"changes?from=1&in=/hidden/b", "No permission to read keys with prefix /hidden/b"},
		{"changes?live=1&in=/hidden/c", "No permission to read keys with prefix /hidden/c"},
		{"keys?in=/app/none/", "No keys with prefix /app/none/"},
	} {
		u.to("#/" + page.place)
		u.see(page.text)
	}
	u.to("#/keys?in=/&rev=1")
	u.see("No keys that you may read with prefix /")
}
