package access

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func requireNoText(t *testing.T, r harness.Result, pattern string) {
	t.Helper()
	if regexp.MustCompile(pattern).MatchString(r.Stdout + r.Stderr) {
		t.Errorf("want no %q, got:\n%s%s", pattern, r.Stdout, r.Stderr)
	}
}

// None of these warnings changes the exit status.
func TestSlips(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	dir := harness.Memory(t)
	add := func(name string, args ...string) harness.Result {
		return p.chorad(append([]string{"app", "add", name, "--out", filepath.Join(dir, name), "--prefix"}, args...)...)
	}
	p.root("user add old:secret", "role add legacy", "user grant-role old legacy",
		"role grant-permission legacy read /m /o", "role grant-permission legacy write /z --from-key")

	add("ap", "/ap").Expect(t, 0, `/ap does not end with a slash.*\n.*/ap covers keys of the application app, which may read and write the prefix /app/`)
	add("other", "/apple/").Expect(t, 0, "/apple/ is also open to the application ap,")
	kept := add("ap", "/ap/")
	kept.Expect(t, 0, "ap may still read and write the prefix /ap,")
	p.root(regexp.MustCompile(`run: etcdctl (.*)`).FindStringSubmatch(kept.Stderr)[1])
	requireNoText(t, add("ap", "/ap/"), "Warning|other permissions")
	add("ap", "/ap/config/", "--read-only").Expect(t, 0, "may still read and write the prefix /ap/,")
	add("other", "/n/", "--prefix", "/zoo/", "--prefix", "/app/", "--prefix", "/o/").Expect(t, 0,
		`/app/ is shared with at least the application app.*\n.*/n/ is also open to the application old.*\n.*/zoo/ is also open to .*\n$`)
	add("other", "/q/*", "--limit", "1MB").Expect(t, 0, `(?s)not wildcards.*other '/q/\*' --prefix.*space limit '/q/\*' none`)

	limit := func(args ...string) harness.Result { return p.chorad(append([]string{"space", "limit"}, args...)...) }
	requireNoText(t, limit("/q/*", "none"), "Warning")
	limit("/q/*", "1MB").Expect(t, 0, `(?s)not wildcards.*use --each.*space limit '/q/\*' none`)
	requireNoText(t, limit("/r/", "1MB"), "Warning")
	limit("/r", "none").Expect(t, 0, "no limit of its own.\nThe prefix /r/ keeps its limit of 1.0 MB")
	limit("/r/a/", "2MB").Expect(t, 0, "The prefix /r/ keeps its limit")

	p.chorad("app", "revoke", "pap").Expect(t, 3, "no user pap")
	for _, line := range []string{"revoke pap", "revoke pap --check", "remove pap"} {
		r := p.chorad(append([]string{"app"}, strings.Fields(line)...)...)
		r.Expect(t, 0, "no user pap.*spelling")
		requireNoText(t, r, "is deleted|are revoked")
	}
	// This removal was interrupted after it had deleted the user.
	p.chorad("app", "revoke", "ap").Expect(t, 0, "are revoked")
	p.root("user delete ap")
	p.chorad("app", "remove", "ap").Expect(t, 0, "Deleted the role ap")
}
