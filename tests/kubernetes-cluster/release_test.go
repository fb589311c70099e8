package kubernetes

// Installs the chart as the manual's release `store`, and reads the state of its pods.

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

const (
	chart  = "packaging/helm/chorad"
	shared = "shared" // the pool of the nodes that no test disturbs
)

// release is the manual's release `store`, in a namespace of its own.
type release struct {
	*operator // whose directory has store.yaml and certs/
	tls       bool
}

// newRelease prepares the namespace, store.yaml and the Secrets. It installs nothing.
// The pods run on the nodes of that pool.
func newRelease(t *testing.T, tls bool, pool, values string) *release {
	test, _, _ := strings.Cut(strings.TrimPrefix(t.Name(), "Test"), "/")
	name := strings.ToLower(test) + map[bool]string{false: "-plain", true: "-tls"}[tls]
	r := &release{newOperator(t, name), tls}
	r.sh("kubectl create namespace apps && kubectl label namespace apps pod-security.kubernetes.io/enforce=restricted")
	t.Cleanup(r.remove)

	// The nodes share the machine's cores.
	values += "\nimage: {tag: minimal}\nresources: {requests: {cpu: 100m, memory: 64Mi}}\nnodeSelector: {pool: " + pool + "}\n"
	if tls {
		values += "tls: {clientSecret: tls, peerSecret: tls}\n"
		r.sh(`"$CHORAD" certs --out=certs --members=all --host='*.store-peers.apps.svc.cluster.local,store.apps.svc.cluster.local'
			kubectl --namespace apps create secret generic tls --from-file=ca.crt=certs/ca.pem \
				--from-file=tls.crt=certs/all/server.pem --from-file=tls.key=certs/all/server.key`)
	}
	must(t, os.WriteFile(r.dir+"/store.yaml", []byte(values), 0o600))
	return r
}

// remove deletes the namespace. After a failure, it first saves the pods' whole logs among those of the cluster.
func (r *release) remove() {
	if r.t.Failed() {
		state, _ := r.try(`kubectl --namespace apps get all,pvc -o wide; kubectl --namespace apps events | tail -40
			logs() { kubectl --namespace apps logs --prefix --ignore-errors -l app.kubernetes.io/instance=store "$@"; }
			logs --tail=25; logs --tail=-1 >"$KUBE_DIR/apps.log"`)
		r.t.Log(state)
	}
	r.sh("kubectl delete namespace apps --wait=false")
}

// upgrade is a command to which a caller can append options.
const upgrade = "helm upgrade store " + chart + " --namespace apps --values store.yaml "

// install follows the manual, and returns a client that writes until the test ends.
func (r *release) install() *client {
	r.t.Helper()
	r.sh(r.manual("Install the chart")[0])
	size, err := strconv.Atoi(r.get("statefulset/store", "{.spec.replicas}"))
	must(r.t, err)
	r.awaitMembers(size)
	return startClient(r)
}

// setImage changes the image of running pods, which the StatefulSet does not notice.
// An image that does not exist keeps them down.
func (r *release) setImage(tag string, pods ...string) {
	r.t.Helper()
	for _, pod := range pods {
		r.sh("kubectl --namespace apps set image pod/" + pod + " chorad=chorad:" + tag)
	}
}

func (r *release) breakPods(pods ...string) {
	r.t.Helper()
	r.setImage("missing", pods...)
	r.sh("kubectl --namespace apps wait --timeout=3m --for=condition=Ready=false pod " + strings.Join(pods, " "))
}

// jobLog waits until the log of a Job with that task contains the text.
func (r *release) jobLog(task, text string) {
	r.t.Helper()
	r.prints("kubectl --namespace apps logs --tail=-1 -l batch.kubernetes.io/job-name,app.kubernetes.io/name=chorad-job --prefix --ignore-errors"+
		" | grep -F '[pod/store-"+task+"'", text)
}

// ofMembers returns that field of each member's pod.
func (r *release) ofMembers(field string) []string {
	r.t.Helper()
	return strings.Fields(r.get("pods -l app.kubernetes.io/component=member", "{.items[*]."+field+"}"))
}

// awaitMembers waits until exactly that many pods exist, are up to date and have been ready for minReadySeconds.
func (r *release) awaitMembers(size int) {
	r.t.Helper()
	wait := "kubectl --namespace apps wait --timeout=6m statefulset/store --for=jsonpath={.status.%s}=%v"
	r.sh(fmt.Sprintf(wait, "observedGeneration", r.get("statefulset/store", "{.metadata.generation}")))
	for _, field := range []string{"replicas", "updatedReplicas", "availableReplicas"} {
		r.sh(fmt.Sprintf(wait, field, size))
	}
}

// awaitNewPod waits until a pod with another UID is ready.
func (r *release) awaitNewPod(pod, oldUID string) {
	r.t.Helper()
	eventually(r.t, func() error {
		got, err := r.try("kubectl --namespace apps get " + pod + ` -o jsonpath='{.metadata.uid} {.status.conditions[?(@.type=="Ready")].status}'`)
		if err != nil || strings.HasPrefix(got, oldUID) || !strings.HasSuffix(got, " True") {
			return fmt.Errorf("%s is not new and ready: %s", pod, got)
		}
		return nil
	})
}

func withAndWithoutTLS(t *testing.T, test func(t *testing.T, tls bool)) {
	t.Parallel()
	for name, tls := range map[string]bool{"plain": false, "tls": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, tls)
		})
	}
}
