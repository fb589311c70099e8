package loopback

import (
	"net"
	"syscall"
)

type portListener struct{ *net.TCPListener }

// Listen is net.Listen for a TCP port that must be free again as soon as Close returns.
func Listen(address string) (net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return portListener{listener.(*net.TCPListener)}, nil
}

// Close also shuts the socket down. A child that another test has just forked holds a copy of
// the descriptor until it executes its program, and would keep the socket listening.
func (l portListener) Close() error {
	if raw, err := l.SyscallConn(); err == nil {
		// This fails only if the listener is closed already, which Close reports.
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	}
	return l.TCPListener.Close()
}
