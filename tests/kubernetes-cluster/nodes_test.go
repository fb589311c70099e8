package kubernetes

// The procedures that affect a whole node. They have nodes of their own.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const disposable = "disposable"

func (r *release) addNode(number int) {
	r.t.Helper()
	r.sh(fmt.Sprintf(`"$HERE/add-node" %d %s
		kubectl wait --timeout=3m --for=create node/node-%[1]d
		kubectl wait --timeout=3m --for=condition=Ready node/node-%[1]d`, number, disposable))
}

// podOn returns the name and the UID of the member's pod on that node.
func (r *release) podOn(node string) (name, uid string) {
	r.t.Helper()
	name = r.ofMembers("metadata.name")[slices.Index(r.ofMembers("spec.nodeName"), node)]
	return name, r.get("pod/"+name, "{.metadata.uid}")
}

func TestNodes(t *testing.T) {
	t.Parallel()
	plain, tls := newRelease(t, false, disposable, ""), newRelease(t, true, disposable, "")
	for number := 4; number <= 6; number++ {
		plain.addNode(number)
	}
	clients := []*client{plain.install(), tls.install()}
	drainInTurn(clients, "node-4", "node-5", "node-6")
	plain.addNode(7)
	loseNode(clients, "node-5")
}

// drainInTurn drains each node as soon as the disruption budgets allow it. A local volume ties each pod
// to its node, so the pod returns only after the node is uncordoned.
func drainInTurn(clients []*client, nodes ...string) {
	operator := clients[0]
	// This is the worst order: a new pod is ready once it reaches the leader, which stops last.
	for _, c := range clients {
		pod, _ := c.podOn(nodes[len(nodes)-1])
		c.moveLeader(pod)
	}
	for _, node := range nodes {
		// By itself, the drain would try again only every 5 s.
		for _, c := range clients {
			c.sh("kubectl --namespace apps wait --timeout=5m pdb/store --for=jsonpath={.status.disruptionsAllowed}=1")
		}
		operator.sh("kubectl drain --timeout=5m " + node)
		if node == nodes[len(nodes)-1] {
			operator.refused("kubectl drain --dry-run=server --timeout=3s "+nodes[0], "disruption budget")
			for _, c := range clients {
				c.awaitWrites()
			}
		}
		operator.sh("kubectl uncordon " + node)
	}
	for _, c := range clients {
		c.check("drain", 3)
	}
}

// loseNode cuts the node's power, and follows the manual.
func loseNode(clients []*client, node string) {
	operator, steps := clients[0], clients[0].manual("Replace a lost volume")
	operator.sh(`kill -KILL "$(cat "$KUBE_DIR/` + node + `/pid")"`)
	operator.sh("kubectl wait --timeout=5m --for=condition=Ready=Unknown node/" + node)

	pods, uids, members := map[*client]string{}, map[*client]string{}, map[*client][]member{}
	for _, c := range clients {
		c.awaitWrites()
		members[c] = c.members()
		pods[c], uids[c] = c.podOn(node)
		c.sh(strings.ReplaceAll(steps[0], "store-1", pods[c]))
		c.refused("kubectl --namespace apps wait --timeout=10s --for=delete pod/"+pods[c], "timed out")
	}
	operator.sh(strings.Replace(steps[1], "node-1", node, 1))
	for _, c := range clients {
		c.awaitNewPod("pod/"+pods[c], uids[c])
		// The Service sends connections to the dead pod until Kubernetes notices the failure.
		c.checkData("dead node", 3)
		if slices.Equal(c.members(), members[c]) {
			c.t.Error("the empty volume has the old member's ID")
		}
	}
}
