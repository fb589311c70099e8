package access

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// copyForWindows gives every file CRLF and a byte order mark.
func (f folder) copyForWindows(t *testing.T, to string) folder {
	entries, err := os.ReadDir(string(f))
	harness.Must(t, err)
	for _, entry := range entries {
		harness.WriteFile(t, filepath.Join(to, entry.Name()), "\ufeff"+strings.ReplaceAll(f.read(t, entry.Name()), "\n", "\r\n"), 0o600)
	}
	return folder(to)
}

func TestCopiedFolder(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	original := issue(h, "add", "my web", "--prefix", "/web/", "--gateway")
	other := issue(h, "add", "other", "--prefix", "/other/")
	copied := original.copyForWindows(t, filepath.Join(harness.Memory(t), "a copy's [place]"))
	copied.etcdctl(t, "put", "/web/key", "value").Expect(t, 0, "OK")

	// The shell starts in another application's folder, and has that one's variables.
	for _, shell := range [][]string{{"bash"}, {"zsh", "-f"}, {"dash"}, {harness.Tool(t, "busybox"), "sh"}} {
		run := func(script string, f folder) harness.Result {
			return harness.Run(t, shell[0], append(shell[1:], "-euc",
				`cd "$1"; . ./etcdctl.env; show() { echo "${ETCDCTL_KEY-}|${ETCDCTL_USER-}|${ETCDCTL_PASSWORD-}"; }; `+script,
				"sh", string(other), f.file("etcdctl.env"))...)
		}
		for _, f := range []folder{original, copied} {
			want := f.file("client.key") + "|my web|" + original.read(t, "password")
			if r := run(`(. "$2"; show); set -f; . "$2"; show`, f); r.Code != 0 || r.Stdout+r.Stderr != want+want {
				t.Errorf("%s: got %+v, want %q twice", shell, r, want)
			}
		}
		run(`eval "$(cat "$2")"; show`, original).Expect(t, 0, "^"+regexp.QuoteMeta(original.file("client.key")))
		run(`alias grep=false cd=false; . "$2"; show`, copied).Expect(t, 0, "^"+regexp.QuoteMeta(copied.file("client.key")))
	}

	script := original.read(t, "etcdctl.env")
	app(h, "add", "my web", "--prefix", "/web/", "--out", string(original)).Expect(t, 0, "still has")
	if original.read(t, "etcdctl.env") != script {
		t.Error("a repeated command has changed the script")
	}
	harness.Must(t, os.Remove(copied.file("user")))
	copied.etcdctl(t, "get", "/web/key").Expect(t, 0, "value")
	harness.WriteFile(t, copied.file("user"), "my web\n", 0o600)
	harness.Must(t, os.Remove(original.file("ca.pem")))
	harness.Run(t, "dash", "-c", `. "$0"; echo "$ETCDCTL_ENDPOINTS"`, original.file("etcdctl.env")).Expect(t, 0, "^unix:///dev/null/")

	app(h, "renew", "my web", "--out", string(copied)).Expect(t, 0, "now has its certificate.*and its password")
	if copied.read(t, "password") != original.read(t, "password") {
		t.Error("the renewal has not repaired the password's file")
	}
	app(h, "renew", "my web", "--out", harness.Memory(t)).Expect(t, 0, "Warning: the folder is incomplete")
	harness.Must(t, os.Remove(copied.file("client.key")))
	copied.etcdctl(t, "get", "/web/key").Expect(t, 1, "client.key is missing")

	rotate := func(args ...string) {
		harness.Run(t, h.Binary, append([]string{"cluster", "rotate-ca", "--dir", h.Dir}, args...)...).Expect(t, 0, "")
	}
	renew := []string{"renew", "other", "--out", string(other)}
	app(h, append(renew, "--days", "36500")...).Expect(t, 0, `(?s)valid until 20.*Warning: the CA expires`)
	revokeEverywhere(h, "revoke", "other")
	app(h, "add", "other", "--prefix", "/other/", "--out", string(other)).Expect(t, 0, "It was revoked, and now has access again")
	rotate("start")
	app(h, renew...).Expect(t, 0, "keytool.* ca-1.pem and ca-2.pem")
	if other.read(t, "ca-1.pem")+other.read(t, "ca-2.pem")[1:] != other.read(t, "ca.pem") {
		t.Error("the CAs' own files differ from ca.pem")
	}
	certs(h, harness.Memory(t), "client", "other").Expect(t, 0, "keytool")
	rotate("cancel", "--force")
	requireNoText(t, app(h, renew...), "keytool")
	if _, err := os.Stat(other.file("ca-2.pem")); err == nil {
		t.Error("the file of the removed CA stays")
	}
}
