package api

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestRollingFromOldEtcd migrates running etcd 3.4 and 3.5 clusters member by
// member under load. The first chorad member leads, and sends etcd a snapshot.
func TestRollingFromOldEtcd(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.4", "3.5"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			if version == "3.5" {
				harness.ReleaseOnly(t)
			}
			etcd := etcdOf(t, version)
			cluster := harness.StartCluster(t,
				harness.Options{Args: []string{"--pre-vote"}}, etcd, etcd, etcd)
			first := cluster.Members[0]
			awaitClusterVersion(t, first, version)
			first.SetArgs("--snapshot-count", "100", "--snapshot-catchup-entries", "10")
			book, load := startLoad(t, cluster)
			for _, s := range cluster.Members {
				replaceProgram(t, cluster, load, s, harness.Chorad(t))
				if s == first {
					lead(t, cluster, first)
					checkRequestsAddedIn35(t, first)
					load.SetEndpoints(first.Endpoint)
					catchUpBySnapshot(t, first, cluster.Members[2])
					load.SetEndpoints(cluster.Endpoints()...)
				}
				assertAllApply(t, cluster.Members)
			}
			// Calls may fail while etcd is killed; acknowledged writes must remain.
			load.Stop()
			_, _ = httpClient(t, first).Revoke(timeout(t), load.Lease)
			auditAll(t, cluster, book, 0)
			awaitClusterVersion(t, first, "3.7")
			checkRequestsAddedIn35(t, first)
		})
	}
}

// TestJoinEtcd34 adds chorad to etcd 3.4 members, so that it starts without a
// stored cluster version.
func TestJoinEtcd34(t *testing.T) {
	t.Parallel()
	etcd := etcdOf(t, "3.4")
	t.Run("running cluster", func(t *testing.T) {
		t.Parallel()
		cluster := harness.StartCluster(t, harness.Options{}, etcd)
		old := cluster.Members[0]
		awaitClusterVersion(t, old, "3.4")
		s := cluster.Join("")
		if _, err := httpClient(t, old).MemberAdd(timeout(t), []string{s.PeerURL}); err != nil {
			t.Fatal(err)
		}
		s.Restart(t)
		assertAllApply(t, cluster.Members)
		list, err := httpClient(t, old).MemberList(timeout(t))
		if err != nil || !strings.Contains(fmt.Sprint(list.Members), s.ClientURL) {
			t.Errorf("etcd does not list chorad's client URL: %v, %v", list, err)
		}
	})
	t.Run("new cluster that chorad leads", func(t *testing.T) {
		t.Parallel()
		cluster := harness.NewCluster(t, harness.Options{}, etcd, "")
		cluster.Members[0].SetArgs("--election-timeout", "50000",
			"--initial-election-tick-advance=false")
		if err := cluster.Run(); err != nil {
			t.Fatal(err)
		}
		awaitClusterVersion(t, cluster.Members[0], "3.4")
		assertAllApply(t, cluster.Members)
	})
}

func awaitClusterVersion(t *testing.T, s *harness.Server, version string) {
	t.Helper()
	if !harness.Eventually(harness.Patience(), func() bool {
		return strings.Contains(versionPage(s), `"etcdcluster":"`+version+".")
	}) {
		t.Fatalf("the cluster version is not %s: %s\n%s", version, versionPage(s), s.LogTail(20))
	}
}

func versionPage(s *harness.Server) string {
	response, err := http.Get(s.ClientURL + "/version")
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// assertAllApply checks that every member has applied all entries so far.
func assertAllApply(t *testing.T, members []*harness.Server) {
	t.Helper()
	for _, s := range members {
		client := httpClient(t, s)
		var err error
		if !harness.Eventually(harness.Patience(), func() bool {
			_, err = client.Get(timeout(t), "any", clientv3.WithCountOnly())
			return err == nil || !s.Alive()
		}) || !s.Alive() {
			t.Fatalf("%s: %v\n%s", kind(s), err, s.LogTail(30))
		}
		client.Close()
	}
}

func checkRequestsAddedIn35(t *testing.T, s *harness.Server) {
	t.Helper()
	client := httpClient(t, s)
	_, statusErr := client.AuthStatus(timeout(t))
	_, addErr := client.UserAdd(timeout(t), "user", "secret")
	_, changeErr := client.UserChangePassword(timeout(t), "user", "other")
	_, _ = client.UserDelete(timeout(t), "user")
	if err := errors.Join(statusErr, addErr, changeErr); err != nil {
		t.Errorf("AuthStatus, UserAdd or UserChangePassword: %v", err)
	}
}

// catchUpBySnapshot stops the follower until the leader has released the
// entries that it needs. Writes have to be in progress.
func catchUpBySnapshot(t *testing.T, leader, follower *harness.Server) {
	t.Helper()
	follower.Kill()
	saved := func() int { return strings.Count(leader.Log(), "saved snapshot") }
	before := saved()
	if !harness.Eventually(2*harness.Patience(), func() bool { return saved() >= before+3 }) {
		t.Fatalf("the leader saved no snapshots\n%s", leader.LogTail(20))
	}
	follower.Restart(t)
	if !leader.WaitLog("sent database snapshot", harness.Patience()) {
		t.Fatalf("the leader sent no snapshot\n%s", leader.LogTail(20))
	}
}
