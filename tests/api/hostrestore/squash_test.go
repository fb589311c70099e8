package hostrestore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"chorad.tests/api/harness"
)

// Without these capabilities, root is shut out of another user's directory, as on a share that
// squashes root. tests/package/systemd has such a share.
var squashed = []string{"--bounding-set", "-dac_override,-dac_read_search"}

func TestBackupIsClosedToRoot(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	share, key := harness.Memory(t), harness.Memory(t)+"/backup.key"
	dir := share + "/backup"
	harness.Run(t, "age-keygen", "-o", key).Expect(t, 0, "")
	recipient := harness.Run(t, "age-keygen", "-y", key).Expect(t, 0, "age1")[:62]
	h := harness.StartManaged(t, 1, "--backup-url", "file://"+dir, "--backup-encrypt-to", recipient)[0]
	good := put(h, "kept")
	backUpNow(h)
	h.Etcdctl("del", "kept").Expect(t, 0, "1")
	h.Etcdctl("compact", fmt.Sprint(put(h, "later"))).Expect(t, 0, "")
	backUpNow(h)

	// The member runs as root here, so the commands get a copy that belongs to another user.
	url := "file://" + share + "/copy"
	harness.Run(t, "sh", "-ec", `cd "$0"; until cp -a backup copy; do rm -r copy; done
		chown -R 4321:4321 copy; chmod 755 .`, share).Expect(t, 0, "")
	chorad := func(args ...string) harness.Result {
		return harness.Run(t, "setpriv", slices.Concat(squashed, []string{h.Binary}, args)...)
	}
	// Only root can read the key.
	source := []string{"--backup-url", url, "--backup-identity-file", key}
	chorad("backup", "list", "--backup-url", url).Expect(t, 0, "not verified")
	chorad(append([]string{"backup", "verify"}, source...)...).Expect(t, 0, "")
	harness.Must(t, os.Chmod(share+"/copy", 0o755))
	chorad("backup", "list", "--backup-url", url).Expect(t, 0, ", verified")
	harness.Run(t, "find", share+"/copy", "-user", "root").Expect(t, 0, "^$")
	chorad(append([]string{"undo", "--dir", h.Dir, "--prefix", "kept", "--to-revision", fmt.Sprint(good), "--yes"},
		source...)...).Expect(t, 0, "")
	h.Etcdctl("get", "kept").Expect(t, 0, "value")
	chorad("cluster", "restore", "--dir", h.Dir, "--dry-run", "--from", url, "--backup-identity-file", key).
		Expect(t, 0, "^The source can be restored")

	folders, err := filepath.Glob(share + "/copy/*")
	harness.Must(t, err)
	harness.Must(t, os.Chmod(folders[0], 0))
	chorad("backup", "list", "--backup-url", url).Expect(t, 1, "neither root.*nor the directory's owner")
}
