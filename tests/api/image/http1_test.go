package image

import (
	"testing"

	"chorad.tests/api/harness"
	"chorad.tests/api/rawhttp"
)

// TestUnusualHTTP1 covers llhttp, which the image has and a build on Debian 12 does not.
func TestUnusualHTTP1(t *testing.T) {
	t.Parallel()
	member := harness.StartContainer(t, "-p 127.0.0.1::2379", image, "chorad", urls)
	member.Await("etcdctl put a value")
	member.Shell("ldd /usr/local/bin/chorad").Expect(t, 0, "libllhttp")
	rawhttp.Check(t, harness.Docker(t, "port", member.ID, "2379"))
}
