package loopback

import "testing"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestListenFreesPortDespiteCopiedDescriptor(t *testing.T) {
	address, err := ReserveAddress()
	must(t, err)
	listener, err := Listen(address)
	must(t, err)
	copied, err := listener.(portListener).File()
	must(t, err)
	defer copied.Close()
	must(t, listener.Close())

	listener, err = Listen(address)
	must(t, err)
	must(t, listener.Close())
}
