package harness

import "testing"

func TestListenFreesPortDespiteCopiedDescriptor(t *testing.T) {
	address := FreeAddress(t)
	listener, err := Listen(address)
	Must(t, err)
	copied, err := listener.(portListener).File()
	Must(t, err)
	defer copied.Close()
	Must(t, listener.Close())

	listener, err = Listen(address)
	Must(t, err)
	Must(t, listener.Close())
}
