package helm

// Checks the objects that the chart's values produce, without running them.

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
)

func namesOf(objects []runtime.Object) (names []string) {
	for _, object := range objects {
		names = append(names, object.GetObjectKind().GroupVersionKind().Kind+"/"+object.(metav1.Object).GetName())
	}
	return names
}

func selects(selector map[string]string, set map[string]string) bool {
	return len(selector) > 0 && labels.SelectorFromSet(selector).Matches(labels.Set(set))
}

// custom returns the spec of a custom resource as JSON.
func custom(t *testing.T, objects []runtime.Object, kind, name string) string {
	t.Helper()
	for _, object := range ofType[*unstructured.Unstructured](objects) {
		if object.GetKind() == kind && object.GetName() == name {
			spec, err := json.Marshal(object.Object["spec"])
			must(t, err)
			return string(spec)
		}
	}
	t.Fatalf("no %s/%s in %v", kind, name, namesOf(objects))
	return ""
}

func mustContain(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in %s", want, text)
		}
	}
}

func TestChartNames(t *testing.T) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data-store-0", Namespace: "apps",
		Labels: map[string]string{"app.kubernetes.io/name": "chorad"}}}
	for want, r := range map[string]release{
		"store":           {name: "store"},
		"store-db":        {name: "store", values: "nameOverride: db"},
		"own":             {name: "store", values: "fullnameOverride: own"},
		"store-chorad":    {name: "store", aliases: []string{"chorad"}, values: "chorad: {enabled: true}"},
		"my-chorad":       {name: "my-chorad", aliases: []string{"chorad"}},
		"app-one app-two": {name: "app", aliases: []string{"one", "two"}},
		"store  (kept)":   {name: "store", aliases: []string{"chorad"}, existing: []runtime.Object{claim}},
	} {
		r.namespace = "apps"
		// The second rendering is an upgrade.
		for range 2 {
			r.existing = mustRender(t, r)
			var names []string
			sets := ofType[*appsv1.StatefulSet](r.existing)
			for _, set := range sets {
				names = append(names, set.Name)
				if set != sets[0] && selects(sets[0].Spec.Selector.MatchLabels, set.Spec.Template.Labels) {
					t.Errorf("%s selects the pods of %s", sets[0].Name, set.Name)
				}
			}
			if got := strings.Join(names, " "); got != strings.TrimSuffix(want, "  (kept)") {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}

func TestChartAliasKeepsOldVolumes(t *testing.T) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: "data-store-0", Namespace: "apps",
		Labels: map[string]string{"app.kubernetes.io/name": "chorad"}}}
	r := release{name: "store", namespace: "apps", aliases: []string{"db"}, existing: []runtime.Object{claim}}
	_, err := r.render()
	if err == nil {
		t.Fatal("an alias starts on new volumes beside those of an earlier installation")
	}
	mustContain(t, err.Error(), "fullnameOverride=store and nameOverride=chorad")
	r.values = "db: {fullnameOverride: store, nameOverride: chorad}"
	if name := ofType[*appsv1.StatefulSet](mustRender(t, r))[0].Name; name != "store" {
		t.Errorf("the advice gives the name %s", name)
	}
}

func TestChartUpgradeKeepsObjects(t *testing.T) {
	for _, r := range []release{{}, {values: "tls: {peerSecret: a}\nstorage: {className: b}"},
		{aliases: []string{"chorad"}}, {aliases: []string{"db"}}} {
		r.name, r.namespace, r.old = "store", "apps", true
		before := mustRender(t, r)
		r.old, r.existing = false, before
		for range 2 {
			r.existing = mustRender(t, r)
			for _, name := range namesOf(before) {
				if !slices.Contains(namesOf(r.existing), name) {
					t.Errorf("%s is not in %v", name, namesOf(r.existing))
				}
			}
			// The API server refuses a change of any other field.
			was, is := ofType[*appsv1.StatefulSet](before)[0].Spec, ofType[*appsv1.StatefulSet](r.existing)[0].Spec
			was.Template.Spec, was.MinReadySeconds = is.Template.Spec, is.MinReadySeconds
			// It clears a claim template's apiVersion and kind before it compares.
			was.VolumeClaimTemplates[0].TypeMeta = is.VolumeClaimTemplates[0].TypeMeta
			if !reflect.DeepEqual(was, is) {
				t.Errorf("the StatefulSet changed from %v to %v", was, is)
			}
		}
	}
}

func TestChartPodValues(t *testing.T) {
	values := strings.Replace(everyValue, "backup: {", "backup: {verifySchedule: '@daily', ", 1)
	objects := mustRender(t, release{name: "store", namespace: "apps",
		values: values + "restore: {latest: true, identitySecret: age}"})
	members := ofType[*appsv1.StatefulSet](objects)[0].Spec.Template
	for _, pod := range []corev1.PodTemplateSpec{members, ofType[*batchv1.Job](objects)[0].Spec.Template,
		ofType[*batchv1.CronJob](objects)[0].Spec.JobTemplate.Spec.Template} {
		text, err := json.Marshal(pod)
		must(t, err)
		mustContain(t, string(text), `"team":"a"`, `"mesh":"off"`, `"runAsUser":1000680000`, `"runAsGroup":0`,
			"HTTPS_PROXY", `"mountPath":"/ca"`, `"configMap":{"name":"ca"}`, `"serviceAccountName":"store"`)
		if strings.Contains(string(text), "ignored") || pod.Spec.SecurityContext.FSGroup != nil {
			t.Errorf("a selector label is replaced, or fsGroup is set: %s", text)
		}
	}
	if !selects(members.Spec.TopologySpreadConstraints[0].LabelSelector.MatchLabels, members.Labels) {
		t.Error("the spread constraint does not select the members")
	}
	service := ofType[*corev1.Service](objects)[0]
	mustContain(t, fmt.Sprint(service.Labels, service.Annotations, service.Spec.Type, service.Spec.LoadBalancerSourceRanges),
		"tier:db", "team:a", "internal:true", "LoadBalancer", "10.0.0.0/8")
	mustContain(t, custom(t, objects, "Certificate", "store-client"), `"secretName":"client"`, `"name":"clients"`,
		`"*.store-peers.apps.svc.cluster.local"`, `"store.apps.svc.cluster.local"`, "client auth", "server auth")
	mustContain(t, custom(t, objects, "Certificate", "store-peer"), `"secretName":"peer"`, `"kind":"ClusterIssuer"`)
}

// The image may hold a release without an audit log, which exits on an unknown flag.
func TestChartAuditLog(t *testing.T) {
	for values, want := range map[string]string{
		"":                            "/var/lib/chorad/audit 128MiB",
		"auditLog: {size: 1Gi}":       "/var/lib/chorad/audit 1Gi",
		"auditLog: {size: 500000000}": "/var/lib/chorad/audit 500000000",
		"auditLog: {enabled: false}":  "",
	} {
		set := ofType[*appsv1.StatefulSet](mustRender(t, release{name: "store", namespace: "apps", values: values}))[0]
		member := set.Spec.Template.Spec.Containers[0]
		var got []string
		for _, variable := range member.Env {
			if variable.Name == "ETCD_AUDIT_LOG" || variable.Name == "ETCD_AUDIT_LOG_SIZE" {
				got = append(got, variable.Value)
			}
		}
		if strings.Join(got, " ") != want || strings.Contains(fmt.Sprint(member.Args), "audit") {
			t.Errorf("%q: got the variables %q and the flags %q, want only the variables %q", values, got, member.Args, want)
		}
	}
}

// A cluster's DNS can keep a pod's old address, or the absence of its name, for 30 seconds.
func TestChartOutlastsDNSCaches(t *testing.T) {
	for values, want := range map[string]bool{
		"":                                      true,
		"extraEnv: [{name: OTHER, value: any}]": true,
		"extraEnv: [{name: ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION, value: 'true'}]": false,
	} {
		r := release{name: "store", namespace: "apps", values: "tls: {peerSecret: a}\n" + values}
		set := ofType[*appsv1.StatefulSet](mustRender(t, r))[0].Spec
		if got := slices.Contains(set.Template.Spec.Containers[0].Args, "--peer-skip-client-san-verification"); got != want {
			t.Errorf("%q has the flag that skips reverse DNS: %v", values, got)
		}
		// A drain ignores minReadySeconds, and stops the third pod two delays after the first has started.
		if delay := set.Template.Spec.Containers[0].ReadinessProbe.InitialDelaySeconds; 2*delay <= 30 || delay+set.MinReadySeconds <= 30 {
			t.Errorf("a pod is ready after %d s, and available %d s later", delay, set.MinReadySeconds)
		}
	}
}

// admits evaluates the rules that the chart can write for a pod in the same namespace.
func admits(policy *networkingv1.NetworkPolicy, pod map[string]string, port int32) bool {
	return slices.ContainsFunc(policy.Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
		return slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.IntVal == port }) &&
			(rule.From == nil || slices.ContainsFunc(rule.From, func(peer networkingv1.NetworkPolicyPeer) bool {
				return selects(peer.PodSelector.MatchLabels, pod)
			}))
	})
}

func TestChartNetworkPolicy(t *testing.T) {
	for values, want := range map[string]string{
		"": "member 2379 2380 2381, job 2379 2381, web 2379 2381, other 2379 2381, ",
		"networkPolicy: {metricsFrom: [{podSelector: {matchLabels: {app: web}}}]}": "member 2379 2380, job 2379 2381, web 2379 2381, other 2379, ",
		everyValue: "member 2380 2381 9000, job 2379 2381 8080 9000, web 2379 2381 8080 9000, other 2381 9000, ",
	} {
		objects := mustRender(t, release{name: "store", namespace: "apps", values: values})
		policy := ofType[*networkingv1.NetworkPolicy](objects)[0]
		member := ofType[*appsv1.StatefulSet](objects)[0].Spec.Template.Labels
		pods := []map[string]string{member, ofType[*batchv1.Job](objects)[0].Spec.Template.Labels, {"app": "web"}, nil}
		got := ""
		for i, name := range []string{"member", "job", "web", "other"} {
			got += name
			for _, port := range []int32{2379, 2380, 2381, 8080, 9000} {
				if admits(policy, pods[i], port) {
					got += fmt.Sprint(" ", port)
				}
			}
			got += ", "
		}
		if got != want || !selects(policy.Spec.PodSelector.MatchLabels, member) {
			t.Errorf("got %s want %s for the pods %v", got, want, policy.Spec.PodSelector)
		}
	}
}

func TestChartMonitoring(t *testing.T) {
	if readFile(t, chartDir+"/files/alerts.yml") != readFile(t, "../../packaging/prometheus/alerts.yml") {
		t.Error("copy packaging/prometheus/alerts.yml to the chart's files")
	}
	objects := mustRender(t, release{name: "store", namespace: "apps", values: everyValue})
	var monitor struct {
		Selector metav1.LabelSelector `json:"selector"`
	}
	spec := custom(t, objects, "ServiceMonitor", "store")
	must(t, json.Unmarshal([]byte(spec), &monitor))
	mustContain(t, spec, `"port":"metrics"`, `"replacement":"chorad/apps/store","targetLabel":"job"`)
	for _, service := range ofType[*corev1.Service](objects) {
		if selects(monitor.Selector.MatchLabels, service.Labels) != (service.Name == "store-peers") {
			t.Errorf("the ServiceMonitor's selector is wrong for %s", service.Name)
		}
	}

	rules := custom(t, objects, "PrometheusRule", "store")
	for _, metric := range regexp.MustCompile(`\b(up|(chorad|etcd|process)_\w+)\b.{0,26}`).FindAllString(rules, -1) {
		mustContain(t, metric, `{job=\"chorad/apps/store\"`)
	}
	file := filepath.Join(t.TempDir(), "rules.json")
	must(t, os.WriteFile(file, []byte(rules), 0o600))
	out, err := run(filepath.Join(os.Getenv("TOOLS"), "promtool"), "check", "rules", file)
	must(t, err)
	mustContain(t, out, fmt.Sprint(strings.Count(readFile(t, chartDir+"/files/alerts.yml"), "- alert:"), " rules found"))
}

func TestChartResizeJobs(t *testing.T) {
	r := release{name: "store", namespace: "apps", values: "replicas: 5"}
	r.existing = mustRender(t, r)
	members := ofType[*appsv1.StatefulSet](r.existing)[0].Spec.Template
	seen := namesOf(r.existing)
	for size, hooks := range map[int]string{3: "pre-rollback pre-upgrade", 5: "pre-rollback", 7: "pre-rollback"} {
		r.values, r.revision = fmt.Sprint("replicas: ", size), 2
		objects := mustRender(t, r)
		if !reflect.DeepEqual(ofType[*appsv1.StatefulSet](objects)[0].Spec.Template, members) {
			t.Errorf("size %d restarts the members", size)
		}
		var events []string
		for _, job := range ofType[*batchv1.Job](objects) {
			term := members.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0]
			if job.Spec.Template.Spec.Affinity != nil || selects(term.LabelSelector.MatchLabels, job.Spec.Template.Labels) {
				t.Errorf("%s needs a node without a member", job.Name)
			}
			if event := job.Annotations["helm.sh/hook"]; event != "" {
				events = append(events, event)
			} else if slices.Contains(seen, "Job/"+job.Name) {
				t.Errorf("%s does not run again", job.Name)
			}
			if limit := job.Spec.BackoffLimit; limit == nil || *limit != 0 {
				t.Errorf("Kubernetes would run %s again after the next upgrade", job.Name)
			}
		}
		if got := strings.Join(events, " "); got != hooks {
			t.Errorf("size %d has the hooks %s", size, got)
		}
	}
}

func TestChartServiceOfSingleMember(t *testing.T) {
	for values, want := range map[string]bool{
		"replicas: 3": false,
		"replicas: 1": true,
		"replicas: 1\nservice: {extraSpec: {publishNotReadyAddresses: false}}": false,
	} {
		service := ofType[*corev1.Service](mustRender(t, release{name: "store", namespace: "apps", values: values}))[0]
		if service.Name != "store" || service.Spec.PublishNotReadyAddresses != want {
			t.Errorf("%q has the Service %v", values, service)
		}
	}
}
