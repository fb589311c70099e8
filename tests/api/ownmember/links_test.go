package ownmember

// The host's directory of applications has entries that the host's users control.

import (
	"os"
	"testing"
)

func TestAppAddFollowsNoLinkOfTheHost(t *testing.T) {
	t.Parallel()
	c := newContainer(t)
	c.start()
	c.onHost(`mkdir -p private/empty apps/soft apps/hard apps/read; echo precious >private/file
		ln -s ../private/empty apps/dir
		ln -s ../../private/file apps/soft/user.tmp; ln private/file apps/hard/user.tmp
		echo read >apps/read/user; ln -s ../../private/file apps/read/password`).Expect(t, 0, "")

	for args, link := range map[string]string{"dir": "dir", "sub --out apps/dir/sub": "dir", "read": "read/password"} {
		c.exec("chorad app add --prefix /x/ "+args).Expect(t, 1, "apps/"+link+" is a symbolic link")
	}
	for _, name := range []string{"soft", "hard"} {
		c.exec("chorad app add --prefix /x/ "+name).Expect(t, 3, "now has its password")
	}
	c.onHost("cat private/file apps/soft/user apps/hard/user; ls -A private/empty").Expect(t, 0, "^precious\nsoft\nhard\n$")
}

func TestAppAddKeepsTheOwnerOfAnExistingParent(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	c := newContainer(t)
	c.start()
	c.onHost("mkdir apps/team; chown 1000 apps; chown 1234 apps/team").Expect(t, 0, "")

	c.exec("chorad app add shop --prefix /x/ --out apps/team/new/shop").Expect(t, 3, "now has its password")
	c.onHost("stat -c %u apps/team apps/team/new apps/team/new/shop").Expect(t, 0, "^1234\n1000\n1000\n$")
}
