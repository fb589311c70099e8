package helm

// Renders upgrades: while a pod is down, and without lookups, as Argo CD and kubectl do.

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// argoApplication holds the names of the Jobs that Argo CD has created. It does not prune.
type argoApplication map[string]bool

const withCheckJob = "upgradeCheckJob: true\n"

// template renders as `helm template` does: without lookups, and always as revision 1.
func template(t *testing.T, r release, values string) []runtime.Object {
	r.values, r.existing, r.revision = r.values+values, nil, 1
	return mustRender(t, r)
}

// sync drops the Jobs that already exist, because applying a finished Job does not run it again.
func (app argoApplication) sync(objects []runtime.Object) []runtime.Object {
	return slices.DeleteFunc(objects, func(object runtime.Object) bool {
		job, ok := object.(*batchv1.Job)
		if !ok || job.Annotations["helm.sh/hook"] != "" {
			return false
		}
		options := strings.Split(job.Annotations["argocd.argoproj.io/sync-options"], ",")
		existed := app[job.Name]
		app[job.Name] = true
		return existed && !(slices.Contains(options, "Force=true") && slices.Contains(options, "Replace=true"))
	})
}

func TestChartTemplateRepeatsJobs(t *testing.T) {
	app, applied := argoApplication{}, map[string]batchv1.JobSpec{}
	for _, values := range []string{"replicas: 3", "replicas: 5", "replicas: 3", "replicas: 3\nquota: 1000000000",
		"replicas: 3\nimage: {tag: next}"} {
		var tasks []string
		r := release{name: "store", namespace: "apps", values: "auth: {rootPasswordSecret: root}\n" + withCheckJob}
		for _, job := range ofType[*batchv1.Job](app.sync(template(t, r, values))) {
			if job.Annotations["helm.sh/hook"] == "" {
				tasks = append(tasks, job.Labels["app.kubernetes.io/component"])
			}
			// kubectl applies hooks too, and the API server refuses to change a Job's pod.
			if earlier, ok := applied[job.Name]; ok && !reflect.DeepEqual(earlier, job.Spec) {
				t.Errorf("%q changes the Job %s", values, job.Name)
			}
			applied[job.Name] = job.Spec
			if phase := job.Annotations["argocd.argoproj.io/hook"]; phase != "" && phase != "PreSync" {
				t.Errorf("%s makes Argo CD wait for healthy pods before it syncs their fix", job.Name)
			}
		}
		if got := strings.Join(tasks, " "); got != "auth resize" {
			t.Errorf("%q runs the Jobs %q", values, got)
		}
	}
}

func TestChartObjectsHaveTheNamespace(t *testing.T) {
	values := strings.Replace(everyValue, "backup: {", "backup: {verifySchedule: '@daily', ", 1)
	for _, checkOnly := range []bool{false, true} {
		objects := template(t, release{name: "store", namespace: "123", values: values + withCheckJob},
			fmt.Sprintf("restore: {latest: true, identitySecret: age, checkOnly: %v}", checkOnly))
		for i, object := range objects {
			if got := object.(metav1.Object).GetNamespace(); got != "123" {
				t.Errorf("%s is in the namespace %q", namesOf(objects)[i], got)
			}
		}
	}
}

// withPods adds the StatefulSet's pods, one letter each: Ready, Just ready, Down, Terminating or Missing.
func withPods(objects []runtime.Object, states string) []runtime.Object {
	set := ofType[*appsv1.StatefulSet](objects)[0]
	set.Status.ReadyReplicas = int32(strings.Count(states, "R") + strings.Count(states, "J"))
	for ordinal, state := range states {
		pod, ready := &corev1.Pod{}, corev1.ConditionTrue
		pod.Name, pod.Namespace = fmt.Sprint(set.Name, "-", ordinal), set.Namespace
		since := time.Now().Add(-time.Duration(set.Spec.MinReadySeconds+1) * time.Second)
		switch state {
		case 'J':
			since = time.Now().Add(time.Minute) // so that a slow test does not outlast the state
		case 'M':
			continue
		case 'D':
			ready = corev1.ConditionFalse
		case 'T':
			pod.DeletionTimestamp = &metav1.Time{Time: time.Now()}
		}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, LastTransitionTime: metav1.NewTime(since)},
			{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}}
		objects = append(objects, pod)
	}
	return objects
}

func TestChartRefusesOnlyRiskyUpgrades(t *testing.T) {
	const change = "quota: 1000000000\n"
	for _, c := range []struct {
		pods, values, down string
		old, onDelete      bool
	}{
		{pods: "DRR", values: change, down: "store-0"},
		{pods: "RMR", values: change, down: "store-1"},
		{pods: "RTR", values: change, down: "store-1"},
		{pods: "DRR", values: change + "replicas: 5", down: "store-0"},
		{pods: "RDRRD", values: change + "replicas: 3", down: "store-1"},
		{pods: "DRR", old: true, down: "store-0"},
		{pods: "RRR", old: true},
		{pods: "RRD", values: change},
		{pods: "RRD", values: "image: {tag: 0.2.0}\n" + withCheckJob},
		{pods: "RRRDR", values: change + "replicas: 3"},
		{pods: "DMD", values: change},
		{pods: "DRR", values: change, onDelete: true},
		{pods: "DRR", values: change + "upgradeCheck: false"},
		{pods: "DRR", values: change + "restore: {snapshotClaim: a}"},
		{pods: "DRR", values: "replicas: 5\nservice: {type: NodePort}"},
	} {
		r := release{name: "store", namespace: "apps", old: c.old, values: fmt.Sprint("replicas: ", len(c.pods))}
		r.existing = withPods(mustRender(t, r), c.pods)
		if c.onDelete {
			ofType[*appsv1.StatefulSet](r.existing)[0].Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		}
		r.values, r.old, r.reuse = c.values, false, c.old
		objects, err := r.render()
		if c.down != "" {
			mustContain(t, fmt.Sprint(err), c.down+" is not ready", "OnDelete")
		} else if err != nil || strings.Contains(fmt.Sprint(namesOf(objects)), "upgrade-check") {
			t.Errorf("%+v: %v, %v", c, namesOf(objects), err)
		}
	}
}

func TestChartRefusesToStopRecentPods(t *testing.T) {
	const change = "\nquota: 1000000000"
	for _, c := range []struct{ version, pods, values, stopped string }{
		{"v1.37.2", "JJJ", change, "store-0, store-1, store-2"},
		{"v1.38.0-eks-1", "JRJ", change, "store-0, store-2"},
		{"v1.37.2", "RJD", change, "store-1"},
		{"v1.37.2", "JRR", change, ""},
		{"v1.37.2", "RRRJJ", change, ""},
		{"v1.37.2", "JDD", change, ""},
		{"v1.37.2", "J", change, ""},
		{"v1.37.2", "JJJ", "", ""},
		{"v1.36.4", "JJJ", change, ""},
	} {
		r := release{name: "store", namespace: "apps", kubeVersion: c.version, values: fmt.Sprint("replicas: ", len(c.pods))}
		r.existing = withPods(mustRender(t, r), c.pods)
		r.values += c.values
		if _, err := r.render(); c.stopped != "" {
			mustContain(t, fmt.Sprint(err), "only just become ready: "+c.stopped+".")
		} else if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The API server reports these fields in every claim template, and ignores them in an update.
func TestChartClaimTemplateHasItsKind(t *testing.T) {
	want := metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolumeClaim"}
	var got metav1.TypeMeta
	for _, object := range mustRender(t, release{name: "store", namespace: "apps"}) {
		if set, ok := object.(*appsv1.StatefulSet); ok {
			got = set.Spec.VolumeClaimTemplates[0].TypeMeta
		}
	}
	if got != want {
		t.Errorf("the claim template has %+v", got)
	}
}

// The installed StatefulSet has the size in the API server's spelling, and the values have the user's.
func TestChartRefusesOtherVolumes(t *testing.T) {
	for _, c := range []struct{ from, to, refusal string }{
		{"size: 10Gi", "size: 20Gi", "storage.size from 10Gi to 20Gi"},
		{"size: 10Gi", "size: 10G", "storage.size from 10Gi to 10G"},
		{"className: ''", "className: ssd", `storage.className from "" to "ssd"`},
		{"className: ssd", "className: ''", `storage.className from "ssd" to ""`},
		{from: "size: 10Gi, className: ssd", to: "size: 10240Mi, className: ssd"},
		{from: "size: 512Mi", to: "size: 0.5Gi"},
		{from: "size: 1181116006400m", to: "size: 1.1Gi"},
		{from: "size: 1100M", to: "size: 1.1G"},
		{from: "size: 10G", to: "size: '1e10'"},
		{from: "size: 1Ti", to: "size: '1099511627776'"},
	} {
		r := release{name: "store", namespace: "apps", values: "storage: {" + c.from + "}"}
		r.existing, r.values = mustRender(t, r), "storage: {"+c.to+"}"
		if _, err := r.render(); c.refusal != "" {
			mustContain(t, fmt.Sprint(err), c.refusal)
		} else if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestChartCheckJobIsOptional(t *testing.T) {
	for values, want := range map[string]bool{
		"":                                    false,
		withCheckJob:                          true,
		withCheckJob + "image: {tag: 0.20.0}": true,
		withCheckJob + "image: {tag: 0.2.0}":  false,
		withCheckJob + "upgradeCheck: false":  false,
		withCheckJob + "restore: {snapshotClaim: a}": false,
	} {
		r, got := release{name: "store", namespace: "apps", values: "podAnnotations: {inject: disabled}\n"}, false
		for _, job := range ofType[*batchv1.Job](template(t, r, values)) {
			if job.Annotations["argocd.argoproj.io/hook"] == "PreSync" {
				got = true
				mustContain(t, job.Spec.Template.Annotations["inject"], "disabled")
			}
		}
		if got != want {
			t.Errorf("%q has the Job: %v", values, got)
		}
	}
}
