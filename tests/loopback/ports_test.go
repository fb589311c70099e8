package loopback

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// Two random choices of this many ports are almost certain to overlap.
const manyPorts = 500

func reserveMany(t *testing.T) (addresses []string) {
	for range manyPorts {
		address, err := ReserveAddress()
		must(t, err)
		addresses = append(addresses, address)
	}
	return addresses
}

func TestNoPortIsGivenOutTwice(t *testing.T) {
	const isChild = "CHORAD_PORTS_CHILD"
	addresses := reserveMany(t)
	if os.Getenv(isChild) != "" {
		fmt.Println(strings.Join(addresses, "\n"))
		return
	}
	child := exec.Command(os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), isChild+"=1")
	out, err := child.Output()
	must(t, err)
	distinct := map[string]bool{}
	for _, address := range append(addresses, strings.Fields(string(out))[:manyPorts]...) {
		distinct[address] = true
	}
	if len(distinct) != 2*manyPorts {
		t.Errorf("two processes reserved %d ports each, but only %d are distinct", manyPorts, len(distinct))
	}
}

func TestPortOfAnotherProgramIsSkipped(t *testing.T) {
	listener, err := Listen("127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	locks, err := lockFile()
	must(t, err)
	if err := claim(locks, listener.Addr().(*net.TCPAddr).Port); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a socket listens on %s, but claim returned %v", listener.Addr(), err)
	}
}
