package harness

import (
	"syscall"
	"testing"
)

// Shutdown stops the server with SIGTERM, so that its directory has everything that it has applied.
// It ends the test unless chorad was still running and exits with status 0. etcd's status is not
// checked, because etcd ends its shutdown by raising the signal again.
func (s *Server) Shutdown(t testing.TB) {
	t.Helper()
	if _, err := s.Stop(syscall.SIGTERM, Patience()); err != nil && s.IsChorad() {
		t.Fatalf("shutting down %s: %v\n%s", s.Name, err, s.LogTail(20))
	}
}

// ShutdownManaged stops the hosts' members in turn with SIGTERM, and ends the test if one keeps
// running. A member may have exited already, so the exit status is not checked.
func ShutdownManaged(hosts ...*ManagedHost) {
	for _, h := range hosts {
		h.T.Helper()
		if !h.Member.Stop(Patience()) {
			h.T.Fatalf("%s did not shut down:\n%s", h.Name, h.Member.Output())
		}
	}
}
