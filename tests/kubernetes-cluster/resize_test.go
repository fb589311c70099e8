package kubernetes

// Changes the number of members.

import (
	"slices"
	"strings"
	"testing"
)

func TestResize(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, tls bool) {
		c := newRelease(t, tls, shared, "antiAffinity: {required: false}").install()
		pods, grow := c.ofMembers("metadata.uid"), c.manual("Change the size")[0]
		c.sh(grow)
		c.check("grow", 5)
		c.sh(strings.Replace(grow, "replicas=5", "replicas=3", 1))
		c.check("shrink", 3)
		if !slices.Equal(c.ofMembers("metadata.uid"), pods) {
			t.Error("the resizing has replaced a pod")
		}
	})
}

func TestAuthenticatedResize(t *testing.T) {
	t.Parallel()
	r := newRelease(t, true, shared, "antiAffinity: {required: false}\nauth: {rootPasswordSecret: root}\nrunAsUser: 1234")
	r.sh(`sed -i 's/^tls: {/&requireClientCertificate: false, /' store.yaml
		kubectl --namespace apps create secret generic root --from-literal=password='` + rootPassword + "'")
	c := r.install()
	c.jobLog("auth", "authentication is enabled")
	c.refused(`etcdctl --endpoints=https://`+c.host+`:2379 --cacert=certs/ca.pem put a b`, "user name is empty")

	c.sh(upgrade + "--set replicas=5")
	c.check("grow", 5)
	c.moveLeader("store-3")
	c.sh(upgrade + "--set replicas=1")
	c.check("shrink without the leader", 1)

	// The volumes of the removed members have remained.
	c.sh("helm rollback store 1 --namespace apps")
	c.check("rollback to more members", 3)
	c.prints("kubectl --namespace apps logs store-2", "moving an earlier member's data")

	// Without its hook, this rollback would leave one of three members.
	c.sh("helm rollback store 3 --namespace apps")
	c.check("rollback to fewer members", 1)

	// An operator who has enabled authentication by hand can upgrade, but cannot resize.
	c.sh(upgrade + "--set auth.rootPasswordSecret=,replicas=1")
	c.jobLog("resize", "Warning: the membership is unchanged")
	c.sh(upgrade + "--set auth.rootPasswordSecret=,replicas=3")
	c.prints(`kubectl --namespace apps get job -l app.kubernetes.io/component=resize -o jsonpath='{.items[*].status.conditions[*].type}'`, "Failed")
	c.jobLog("resize", "auth.rootPasswordSecret")
}

func TestMissingPods(t *testing.T) {
	t.Parallel()
	c := newRelease(t, false, shared, "").install()

	// The pool has three nodes, so the new pods cannot be scheduled.
	c.sh(upgrade + "--set replicas=5")
	c.jobLog("resize", "added the learner")
	c.sh(upgrade)
	c.check("return from a size that does not fit", 3)
}

// New pods that reach no member prepare a cluster of their own, and must give it up.
func TestGrowWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := newRelease(t, false, shared, "antiAffinity: {required: false}").install()
	c.breakPods("store-0", "store-1", "store-2")
	c.sh(upgrade + "--set replicas=5")
	c.prints("kubectl --namespace apps logs store-4", "waiting for every initial member")
	c.setImage("minimal", "store-0", "store-1", "store-2")
	c.checkData("grow", 5)

	// The pods that stay have a quorum, and the upgrade has no hook.
	c.sh("kubectl --namespace apps scale statefulset/store --replicas=3")
	c.sh(upgrade + "--force-conflicts")
	c.jobLog("resize", "has 3 member")
	c.check("kubectl scale", 3)
}
