package roundtrips

import (
	"context"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

func TestAppListWritesNothing(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	client, must := harness.NewClient(t, s), harness.MustCall(t)
	must(client.UserAdd(t.Context(), "app", "secret"))
	must(client.RoleAdd(t.Context(), "app"))
	must(client.UserGrantRole(t.Context(), "app", "app"))
	index := func() uint64 {
		status, err := harness.MemberStatus(s)
		harness.Must(t, err)
		return status.RaftIndex
	}
	// The member's own entries may follow its startup.
	harness.Await(t, "a list without a Raft entry", func() bool {
		before := index()
		harness.MustRunChorad(t, "app", "list", "--endpoints", s.Endpoint, "--command-timeout", harness.Patience().String())
		return index() == before
	})
	for _, kind := range []string{"AuthStatus", "AuthUserGet", "AuthUserList", "AuthRoleGet", "AuthRoleList"} {
		if harness.Metric(t, s, `etcd_server_request_duration_seconds_count{success="true",type="`+kind+`"}`) < 1 {
			t.Errorf("no duration of %s was recorded", kind)
		}
	}
}

func TestAuthReadsAreLinearizable(t *testing.T) {
	t.Parallel()
	binary := harness.Chorad(t)
	cluster := harness.NewCluster(t, harness.Options{}, binary, binary, binary)
	proxies := cluster.ProxyPeers(0)
	harness.Must(t, cluster.Run())
	lagging := cluster.Members[0]
	auth := pb.NewAuthClient(harness.DialWithoutRetries(t, lagging))
	harness.Await(t, "a read", func() bool {
		_, err := auth.RoleList(harness.Context(t), &pb.AuthRoleListRequest{})
		return err == nil
	})
	cut := harness.Partition(t, proxies, harness.MemberID(t, lagging))
	cut(true)
	other := harness.NewClient(t, cluster.Members[1])
	harness.Await(t, "the new role", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := other.RoleAdd(ctx, "new")
		_, readErr := other.RoleGet(ctx, "new")
		return err == nil || readErr == nil
	})

	hasRole := func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		list, err := auth.RoleList(ctx, &pb.AuthRoleListRequest{})
		if err == nil && !slices.Contains(list.Roles, "new") {
			t.Fatal("the member has responded with stale roles")
		}
		return err
	}
	if hasRole(time.Second) == nil {
		t.Fatal("the member was not cut off")
	}
	cut(false)
	harness.Await(t, "a read after the partition", func() bool { return hasRole(harness.Patience()) == nil })
}
