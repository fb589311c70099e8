// Package platform tests the program and the scripts on hosts that differ from the reference.
package platform

import (
	"fmt"
	"os"
	"testing"

	"chorad.tests/api/harness"
)

func TestEtcdutl(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	harness.Must(t, os.Symlink(harness.Chorad(t), dir+"/etcdutl"))
	harness.Start(t, harness.Options{}).Etcdctl("snapshot", "save", dir+"/s.db").Expect(t, 0, "")
	for _, program := range []string{harness.Tool(t, "etcdutl"), dir + "/etcdutl"} {
		for line, output := range map[string]string{
			"":       "snapshot",
			"--help": "snapshot",
			"--data-dir backup snapshot restore ../s.db; ls backup": "member",
			"snapshot --data-dir=b -w table restore ../s.db; ls b":  "member",
			"-w=json snapshot status ../s.db":                       `"revision":`,
			"--timeout 5s snapshot status ../s.db -w json":          `"revision":`,
			"version -w json": `\d\.\d`,
			"--data-dir c --snapshot-count 5 || echo refused; [ ! -e c ]": "refused",
		} {
			harness.Run(t, "sh", "-ec", `cd "$(mktemp -d -p "$1")"; timeout 60 "$0" `+line, program, dir).Expect(t, 0, output)
		}
	}
}

// "backup" is also the first word of a command.
func TestServerFlagWithOneDash(t *testing.T) {
	t.Parallel()
	harness.Run(t, harness.Chorad(t), "-wal-dir", "backup", "--version").Expect(t, 0, "chorad Version")
}

// An empty file hides a library. Each command must name it before it changes anything.
func TestMissingLibraries(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	harness.WriteFile(t, dir+"/curl/libcurl.so.4", "", 0o644)
	for version := range 100 {
		harness.WriteFile(t, fmt.Sprint(dir, "/grpc/libgrpc.so.", version), "", 0o644)
	}
	server := harness.Start(t, harness.Options{})
	init := fmt.Sprintf("cluster init --dir site --host 127.0.0.1 --name m1 --port %d", harness.FreePorts(t, 1)[0])
	without := func(library, script string) harness.Result {
		return harness.Command(t, harness.Patience(), "", []string{"LD_LIBRARY_PATH=" + dir + "/" + library,
			"AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b", "AWS_ENDPOINT_URL_S3=" + server.ClientURL,
			"ETCDCTL_ENDPOINTS=" + server.Endpoint}, "sh", "-ec", `cd "$1"; `+script, harness.Chorad(t), dir)
	}
	for _, command := range []string{init, "cluster join --dir site token", "doctor", "backup now",
		"cluster enable-auth --user root:x", "cluster resize 1 http://localhost:2{}", "undo --prefix a --to-revision 1"} {
		without("grpc", `exec "$0" `+command).Expect(t, 1, "Debian package libgrpc")
	}
	without("curl", `exec "$0" backup list --backup-url s3://bucket`).Expect(t, 1, "Debian package libcurl")
	without("curl", `"$0" doctor || true`).Expect(t, 0, `Debian\s+package\s+libcurl`)
	without("none", `"$0" `+init).Expect(t, 0, "")
	without("grpc", `set -a; . site/chorad.env && exec "$0"`).Expect(t, 1, "Debian package libgrpc")
}
