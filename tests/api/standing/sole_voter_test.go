package standing

import (
	"testing"

	"chorad.tests/api/harness"
)

// A restore without member flags registers an http URL, although the member listens on https.
// kubeadm uses /readyz as the startup probe.
func TestLearnerLeavesSoleVoterReady(t *testing.T) {
	t.Parallel()
	s := harness.New(t, harness.Options{PeerScheme: "https", Args: []string{"--peer-auto-tls"}})
	registered := "http://" + harness.FreeAddress(t)
	restore(t, harness.Chorad(t), saveSnapshot(t),
		&harness.Server{Name: s.Name, DataDir: s.DataDir, PeerURL: registered, Cluster: s.Name + "=" + registered})
	harness.Must(t, s.Run())
	s.Etcdctl("member", "add", "learner", "--learner", "--peer-urls", "https://"+harness.FreeAddress(t)).Expect(t, 0, "")

	s.Shutdown(t)
	harness.Must(t, s.Run())
	put(t, s, "after")
	awaitPage(t, s, s.ClientURL+"/readyz")
}
