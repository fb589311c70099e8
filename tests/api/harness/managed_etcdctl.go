package harness

import (
	"slices"
)

// Etcdctl runs etcdctl with the host's admin certificate, unless the arguments name another.
func (h *ManagedHost) Etcdctl(args ...string) Result {
	h.T.Helper()
	return Run(h.T, Tool(h.T, "etcdctl"), slices.Concat([]string{
		"--endpoints", "https://" + h.Port(0), "--cacert", h.File("ca.pem"),
		"--cert", h.File("admin.pem"), "--key", h.File("admin.key"),
		"--dial-timeout", Patience().String(), "--command-timeout", Patience().String()}, args)...)
}
