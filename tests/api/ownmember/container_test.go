// Package ownmember runs commands in a member's environment, without the flags that its
// settings supply.
package ownmember

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// container is a member whose settings are variables, as in docker-compose.yml.
type container struct {
	*harness.Server
	t    *testing.T
	host string // the working directory, which the host shares
	port int
	env  []string
}

func newContainer(t *testing.T) *container {
	t.Helper()
	ports := harness.FreePorts(t, 3)
	c := &container{t: t, host: harness.TempDir(t), port: ports[0]}
	metrics := fmt.Sprintf("http://127.0.0.1:%d", ports[2])
	c.Server = harness.New(t, harness.Options{Bare: true, HTTPURL: metrics})
	harness.Must(t, os.Mkdir(c.path("apps"), 0o755))
	harness.Must(t, os.Mkdir(c.path("backups"), 0o700))
	c.set("CHORAD_IMAGE=true", "CHORAD_KEEP_ROOT=true", "ETCD_NAME=m1", "ETCD_DATA_DIR="+c.DataDir,
		"ETCD_LISTEN_PEER_URLS="+c.PeerURL, "ETCD_INITIAL_ADVERTISE_PEER_URLS="+c.PeerURL,
		"ETCD_LISTEN_CLIENT_URLS="+c.url("http", "127.0.0.1"), "ETCD_ADVERTISE_CLIENT_URLS="+c.url("http", "127.0.0.1"),
		"ETCD_LISTEN_METRICS_URLS="+metrics, "ETCD_BCRYPT_COST=4",
		"CHORAD_APP_DIR="+c.path("apps"), fmt.Sprintf("CHORAD_APP_ENDPOINTS=localhost:%d", c.port))
	return c
}

func (c *container) path(name string) string { return filepath.Join(c.host, name) }

func (c *container) url(scheme, host string) string {
	return fmt.Sprintf("%s://%s:%d", scheme, host, c.port)
}

// set adds variables for the commands and for the member's next startup. Later ones win.
func (c *container) set(variables ...string) {
	c.env = append(c.env, variables...)
	c.SetEnv(c.env...)
}

// addTLS does for clients what docker-compose.tls.yml does.
func (c *container) addTLS() {
	c.t.Helper()
	c.onHost("chorad certs --out tls --members m1 --host localhost,127.0.0.1; chorad certs client root --out tls").Expect(c.t, 0, "")
	url := c.url("https", "127.0.0.1")
	c.set("ETCD_LISTEN_CLIENT_URLS="+url, "ETCD_ADVERTISE_CLIENT_URLS="+url, "ETCD_CLIENT_CERT_AUTH=true",
		"ETCD_TRUSTED_CA_FILE="+c.path("tls/ca.pem"),
		"ETCD_CERT_FILE="+c.path("tls/m1/server.pem"), "ETCD_KEY_FILE="+c.path("tls/m1/server.key"),
		"ETCDCTL_ENDPOINTS="+url, "ETCDCTL_CACERT="+c.path("tls/ca.pem"),
		"ETCDCTL_CERT="+c.path("tls/root.pem"), "ETCDCTL_KEY="+c.path("tls/root.key"))
}

func (c *container) start() {
	c.t.Helper()
	harness.Must(c.t, c.Run())
}

func (c *container) shell(env []string, script string) harness.Result {
	c.t.Helper()
	path := fmt.Sprintf("PATH=%s:%s:%s", filepath.Dir(c.Binary), filepath.Dir(harness.Tool(c.t, "etcdctl")), os.Getenv("PATH"))
	return harness.Command(c.t, 3*harness.Patience(), "", slices.Concat(env, []string{path}), "sh", "-ec", `cd "$0"; `+script, c.host)
}

func (c *container) exec(script string) harness.Result {
	c.t.Helper()
	return c.shell(c.env, script)
}

func (c *container) onHost(script string) harness.Result {
	c.t.Helper()
	return c.shell(nil, script)
}

// acts runs a command that must name what it has taken from the settings, in one line on
// standard error. It returns the standard output.
func (c *container) acts(command string, code int, taken string) string {
	c.t.Helper()
	r := c.exec(command)
	r.Expect(c.t, code, "Acting for the member m1 with the settings from the environment: [^\n]*"+taken)
	if strings.Count(r.Stderr, "Acting for") != 1 || strings.Contains(r.Stdout, "Acting for") {
		c.t.Fatalf("%s: %+v", command, r)
	}
	return r.Stdout
}

// ignores runs a command that must take nothing from the settings.
func (c *container) ignores(command string, code int, pattern string) {
	c.t.Helper()
	r := c.exec(command)
	r.Expect(c.t, code, pattern)
	if strings.Contains(r.Stderr, "Acting for") {
		c.t.Fatalf("%s: %+v", command, r)
	}
}
