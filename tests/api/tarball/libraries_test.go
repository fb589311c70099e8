package tarball

import (
	"crypto/sha256"
	"fmt"
	"os"
	"testing"

	"chorad.tests/api/harness"
)

// newMirror writes a Debian repository that has one version of glibc, and returns a function
// that runs packaging/tarball/libraries against it.
func newMirror(t *testing.T) func(list string, args ...string) harness.Result {
	dir := harness.TempDir(t)
	const dsc = "the source of glibc\n"
	sum := sha256.Sum256([]byte(dsc))
	for name, text := range map[string]string{
		"repo/glibc.dsc": dsc,
		"repo/Sources": fmt.Sprintf("Package: glibc\nVersion: 1:2.36-10\nChecksums-Sha256:\n %x %d glibc.dsc\n",
			sum, len(dsc)),
		"repo/Packages": fmt.Sprintf("Package: libc6-dev\nVersion: 1:2.36-10+b1\nArchitecture: amd64\n"+
			"Filename: libc6-dev.deb\nSize: 1\nSHA256: %x\n", sum),
		"sources.list": "deb [trusted=yes] copy:" + dir + "/repo ./\n",
		"apt.conf":     fmt.Sprintf("Dir::Etc %q;\n", dir),
	} {
		harness.WriteFile(t, dir+"/"+name, text, 0o644)
	}
	return func(list string, args ...string) harness.Result {
		return harness.Command(t, 3*harness.Patience(), list+"\n", []string{"APT_CONFIG=" + dir + "/apt.conf"},
			"../../../packaging/tarball/libraries", args...)
	}
}

func TestOutdatedLibraryIsRefused(t *testing.T) {
	t.Parallel()
	libraries := newMirror(t)
	libraries("glibc 1:2.36-9 libc6-dev 1:2.36-9", "check", "amd64").Expect(t, 4, "glibc is outdated.*2.36-9.*2.36-10")
	libraries("glibc 1:2.36-10 libc6-dev 1:2.36-10", "check", "amd64").Expect(t, 0, "")
	libraries("zlib 1 zlib1g-dev 1", "check", "amd64").Expect(t, 3, "zlib1g-dev")
}

func TestSourceOfTheLinkedVersionIsFetched(t *testing.T) {
	t.Parallel()
	libraries, out := newMirror(t), harness.TempDir(t)
	libraries("glibc 1:2.36-9 libc6-dev 1:2.36-9", "fetch", "amd64", out).Expect(t, 3, "2.36-9")
	libraries("glibc 1:2.36-10 libc6-dev 1:2.36-10\nzlib 1 zlib1g-dev 1", "fetch", "amd64", out).Expect(t, 0, "")
	_, err := os.Stat(out + "/glibc.dsc")
	harness.Must(t, err)
}
