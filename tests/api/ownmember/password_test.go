package ownmember

import (
	"fmt"
	"testing"

	"chorad.tests/api/harness"
)

// enableAuthTyping types each line on a terminal once its prompt has appeared.
func (c *container) enableAuthTyping(first, second string) harness.Result {
	c.t.Helper()
	return c.exec(fmt.Sprintf(`rm -f screen
		await() { for _ in $(seq 300); do ! grep -qs "$1" screen || return 0; sleep 0.1; done; }
		{ await 'Password'; echo %s; await 'again'; echo %s; } |
			script -qefc 'chorad cluster enable-auth --user root' screen`, first, second))
}

// Without TLS, a mistyped password of root would lock the operator out.
func TestEnableAuthAsksForThePasswordTwice(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	c.start()
	c.enableAuthTyping("secrte", "secret").Expect(t, 128, "the two passwords differ")
	c.exec("etcdctl --endpoints $ETCD_ADVERTISE_CLIENT_URLS auth status").Expect(t, 0, "Status: false")
	c.enableAuthTyping("secret", "secret").Expect(t, 0, "authentication is enabled")
	c.exec("etcdctl --endpoints $ETCD_ADVERTISE_CLIENT_URLS --user root:secret auth status").Expect(t, 0, "Status: true")
}
