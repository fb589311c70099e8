package kubernetes

// Replaces a pod, replaces a volume, and enlarges the volumes.

import (
	"slices"
	"testing"
)

func TestVolumes(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, tls bool) {
		c := newRelease(t, tls, shared, "").install()
		members, uid := c.members(), c.get("pod/store-1", "{.metadata.uid}")
		c.sh("kubectl --namespace apps delete pod/store-1")
		c.awaitNewPod("pod/store-1", uid)
		c.check("deleted pod", 3)
		if !slices.Equal(c.members(), members) {
			t.Error("the new pod is a new member")
		}

		uid = c.get("pod/store-1", "{.metadata.uid}")
		c.sh(c.manual("Replace a lost volume")[0])
		c.awaitNewPod("pod/store-1", uid)
		c.check("lost volume", 3)
		if slices.Equal(c.members(), members) {
			t.Error("the empty volume has the old member's ID")
		}

		// Local volumes cannot grow, so only the claims change.
		pods := c.ofMembers("metadata.uid")
		c.refused(upgrade+"--set storage.size=20Gi", "Enlarge the volumes")
		c.sh(c.manual("Enlarge the volumes")[0])
		c.sh(upgrade + "--set storage.size=20480Mi")
		c.check("larger volumes", 3)
		sizes := c.get("pvc", "{.items[*].spec.resources.requests.storage}")
		if sizes != "20Gi 20Gi 20Gi" || !slices.Equal(c.ofMembers("metadata.uid"), pods) {
			t.Errorf("a pod was replaced, or a claim has the old size: %s", sizes)
		}
	})
}
