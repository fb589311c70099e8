package ownmember

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

const hostUser = 1234

// requireFolder checks that the host's user owns the folder, and can use it with these endpoints.
func (c *container) requireFolder(name, endpoints string) {
	c.t.Helper()
	harness.Must(c.t, filepath.Walk(c.path(name), func(path string, info os.FileInfo, err error) error {
		if err == nil && os.Geteuid() == 0 && info.Sys().(*syscall.Stat_t).Uid != hostUser {
			c.t.Errorf("%s does not belong to the host's user", path)
		}
		return err
	}))
	// The host has the directory at another path.
	c.onHost("mkdir elsewhere; mv apps elsewhere; trap 'mv apps ..; cd ..; rmdir elsewhere' EXIT; cd elsewhere; "+
		". ./"+name+"/etcdctl.env; echo $ETCDCTL_ENDPOINTS; etcdctl put /a/key 1").Expect(c.t, 0, "^"+endpoints+"\nOK")
}

func TestApplicationReachesTheHost(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	// Docker has created ./apps for root, so the working directory shows the user.
	if os.Geteuid() == 0 {
		harness.Must(t, os.Chown(c.host, hostUser, hostUser))
	}
	c.start()
	c.acts("chorad cluster enable-auth --user root:secret", 0, "the endpoint")
	out := c.acts("chorad app add agent --prefix /a/ --user root:secret", 0, "the endpoint")
	if !strings.Contains(out, "(. ./apps/agent/etcdctl.env;") || !strings.Contains(out, "network uses "+c.url("http", "127.0.0.1")) {
		t.Errorf("the output: %s", out)
	}
	c.requireFolder("apps/agent", c.url("http", "localhost"))

	c.Kill()
	c.addTLS()
	c.start()
	c.acts("chorad app renew agent", 0, "the CA in "+c.path("tls"))
	c.requireFolder("apps/agent", c.url("https", "localhost"))
	c.acts("chorad app add other --prefix /a/ --out apps/team/other", 0, "the CA in")
	c.requireFolder("apps/team/other", c.url("https", "localhost"))
	c.acts("chorad certs client agent --out extra", 0, "the CA in")

	c.exec("chorad app revoke agent").Expect(t, 0, "")
	if r := c.onHost(". ./apps/agent/etcdctl.env; etcdctl --command-timeout 1s put /a/key 2"); r.Code == 0 {
		t.Errorf("a revoked application could write")
	}
	c.acts("chorad app renew agent", 0, "the CA in")
	c.requireFolder("apps/agent", c.url("https", "localhost"))

	// With all its flags, the command issues a password and writes the advertised URLs.
	c.ignores("chorad app add script --prefix /a/ --out script --endpoints $ETCDCTL_ENDPOINTS || cat script/endpoints script/password",
		0, "\n"+c.url("https", "127.0.0.1")+"\n")
}

func TestApplicationAfterLostCA(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	c.addTLS()
	c.start()
	c.exec("chorad cluster enable-auth --user root:secret; chorad app add agent --prefix /a/").Expect(t, 0, "")
	c.Kill()
	harness.Must(t, os.RemoveAll(c.path("tls")))
	c.addTLS()
	c.start()
	c.acts("chorad app renew agent", 0, "the CA in")
	c.onHost(". ./apps/agent/etcdctl.env; etcdctl put /a/key 1").Expect(t, 0, "OK")
}
