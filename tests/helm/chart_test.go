package helm

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
)

const everyValue = `
replicas: 5
image: {repository: example.test/chorad, tag: "1.0", pullSecrets: [pull]}
storage: {size: 40Gi, className: ssd}
quota: 8589934592
compactionRetention: 0
auditLog: {size: 1GiB}
tls: {clientSecret: client, peerSecret: peer, clientIssuer: {name: clients}, peerIssuer: {name: peers, kind: ClusterIssuer}}
backup: {url: "s3://bucket/a: b", credentialsSecret: s3, encryptTo: age1key, region: eu-west-1, instanceRole: true}
auth: {rootPasswordSecret: root}
metrics: {serviceMonitor: true, prometheusRule: true, labels: {release: monitoring}}
service: {type: LoadBalancer, labels: {tier: db}, annotations: {internal: "true"}, extraSpec: {loadBalancerSourceRanges: [10.0.0.0/8]}}
networkPolicy: {clientsFrom: [{podSelector: {matchLabels: {app: web}}}], extraIngress: [{ports: [{port: 9000}]}]}
commonLabels: {team: a, app.kubernetes.io/name: ignored}
podLabels: {mesh: "off", app.kubernetes.io/instance: ignored}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]
runAsUser: 1000680000
runAsGroup: 0
fsGroup: auto
extraEnv: [{name: HTTPS_PROXY, value: proxy}]
extraVolumes: [{name: ca, configMap: {name: ca}}]
extraVolumeMounts: [{name: ca, mountPath: /ca}]
serviceAccount: {create: true, annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/r"}}
console: {enabled: true}
antiAffinity: {required: false, topologyKey: topology.kubernetes.io/zone}
nodeSelector: {disk: ssd}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: high
podAnnotations: {note: "a: b"}
extraArgs: [--auto-defrag]
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustRender(t *testing.T, r release) []runtime.Object {
	t.Helper()
	objects, err := r.render()
	must(t, err)
	return objects
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func TestChartLint(t *testing.T) {
	version, err := common.ParseKubeVersion("1.25.0")
	must(t, err)
	for _, message := range lint.RunAll(chartDir, nil, "default", lint.WithKubeVersion(version)).Messages {
		if message.Severity > support.InfoSev {
			t.Error(message)
		}
	}
	project := regexp.MustCompile(`project\(chorad VERSION (\S+)`).FindStringSubmatch(readFile(t, "../../CMakeLists.txt"))
	if !strings.Contains(readFile(t, chartDir+"/Chart.yaml"), "appVersion: "+project[1]+"\n") {
		t.Errorf("the chart's appVersion is not %s", project[1])
	}
}

// The API server accepts a selector that matches nothing, so the test checks each one.
func TestChartSelectorsMatchTheMembers(t *testing.T) {
	for _, values := range []string{"", everyValue} {
		objects := mustRender(t, release{name: "store", namespace: "apps", values: values})
		set := ofType[*appsv1.StatefulSet](objects)[0]
		selectors := []map[string]string{set.Spec.Selector.MatchLabels,
			ofType[*policyv1.PodDisruptionBudget](objects)[0].Spec.Selector.MatchLabels}
		headless := false
		for _, service := range ofType[*corev1.Service](objects) {
			selectors = append(selectors, service.Spec.Selector)
			if service.Name == set.Spec.ServiceName {
				headless = service.Spec.ClusterIP == corev1.ClusterIPNone && service.Spec.PublishNotReadyAddresses
			}
		}
		if !headless {
			t.Error("the members have no DNS names before they are ready")
		}
		spread := set.Spec.Template.Spec.Affinity.PodAntiAffinity
		if values == "" {
			selectors = append(selectors, spread.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector.MatchLabels)
		} else {
			selectors = append(selectors, spread.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm.LabelSelector.MatchLabels)
		}
		for _, selector := range selectors {
			if len(selector) == 0 || !labels.SelectorFromSet(selector).Matches(labels.Set(set.Spec.Template.Labels)) {
				t.Errorf("%v does not select the members", selector)
			}
		}
	}
}

func TestChartKeepsValuesIntact(t *testing.T) {
	set := ofType[*appsv1.StatefulSet](mustRender(t, release{name: "store", namespace: "apps", values: everyValue}))[0]
	args := set.Spec.Template.Spec.Containers[0].Args
	for _, want := range []string{"--quota-backend-bytes=8589934592", "--auto-compaction-retention=0",
		"--backup-url=s3://bucket/a: b", "--auto-defrag"} {
		if !slices.Contains(args, want) {
			t.Errorf("%q is not in %q", want, args)
		}
	}
	if mode := *set.Spec.Template.Spec.Volumes[0].Secret.DefaultMode; mode != 0o440 {
		t.Errorf("the keys have mode %o", mode)
	}
}

// The image may hold a release that refuses units, and another spelling must not restart the members.
func TestChartRendersQuotaInBytes(t *testing.T) {
	for quota, want := range map[string]string{"8GiB": "8589934592", "8Gi": "8589934592", "100MB": "100000000",
		"1.1 kb": "1100", "1.1GiB": "1181116006", ".5TiB": "549755813888", "010MB": "10000000", "4096B": "4096",
		"'8589934592'": "8589934592", "8e9": "8000000000"} {
		set := ofType[*appsv1.StatefulSet](mustRender(t, release{name: "store", namespace: "apps", values: "quota: " + quota}))[0]
		if args := set.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--quota-backend-bytes="+want) {
			t.Errorf("quota %s: %s is not in %q", quota, want, args)
		}
	}
	for quota, want := range map[string]string{"8G": "Write 8GiB for powers of 1024, or 8GB for powers of 1000",
		"much": "such as 100MB or 8GiB", "-1GB": "such as", "'1.5'": "such as", "'010'": "such as", "''": "such as",
		"0GB": "at least 1 byte", "8388608TiB": "less than 8 EiB", "0": "quota", "1.5": "quota"} {
		_, err := release{name: "store", namespace: "apps", values: "quota: " + quota}.render()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("quota %s: error %v, want %q", quota, err, want)
		}
	}
}

func TestChartNamesFit(t *testing.T) {
	objects := mustRender(t, release{name: strings.Repeat("a", 53), namespace: "apps",
		values: everyValue + "restore: {toRevision: 20000000}"})
	for _, object := range objects {
		name := object.(interface{ GetName() string }).GetName()
		if problems := validation.IsDNS1035Label(name); problems != nil {
			t.Errorf("%s: %v", name, problems)
		}
	}
	jobs := ofType[*batchv1.Job](objects)
	if len(jobs) != 5 || !slices.Contains(jobs[0].Spec.Template.Spec.Containers[0].Args, "--to-revision=20000000") {
		t.Errorf("restore Jobs: %v", jobs)
	}
}

// podsOf returns the pods of the members and of a restore.
func podsOf(t *testing.T, values string) ([]corev1.PodSpec, []*corev1.ServiceAccount) {
	t.Helper()
	objects := mustRender(t, release{name: "store", namespace: "apps", values: values})
	return []corev1.PodSpec{ofType[*appsv1.StatefulSet](objects)[0].Spec.Template.Spec,
		ofType[*batchv1.Job](objects)[0].Spec.Template.Spec}, ofType[*corev1.ServiceAccount](objects)
}

func TestChartServiceAccount(t *testing.T) {
	for _, c := range []struct {
		values, name string
		created      bool
	}{
		{"{}", "", false},
		{"{name: existing}", "existing", false},
		{"{create: true, annotations: {role: r}}", "store", true},
		{"{create: true, name: own, annotations: {role: r}}", "own", true},
	} {
		pods, accounts := podsOf(t, "backup: {url: 's3://b'}\nrestore: {toRevision: 5}\nserviceAccount: "+c.values)
		for _, pod := range pods {
			if pod.ServiceAccountName != c.name || pod.Containers[0].EnvFrom != nil {
				t.Errorf("%s: account %q, variables from %v", c.values, pod.ServiceAccountName, pod.Containers[0].EnvFrom)
			}
		}
		if (len(accounts) == 1) != c.created ||
			c.created && (accounts[0].Name != c.name || accounts[0].Annotations["role"] != "r") {
			t.Errorf("%s: created %v", c.values, accounts)
		}
	}
}

func TestChartRestoreSettings(t *testing.T) {
	plain, _ := podsOf(t, "backup: {url: 's3://b'}\nrestore: {toRevision: 5}")
	full, _ := podsOf(t, everyValue+"restore: {toRevision: 5, history: '00000000000012e4'}")
	for arg, want := range map[string][2]bool{
		"--backup-s3-region=eu-west-1": {true, true},
		"--backup-s3-instance-role":    {true, true},
		"--history=00000000000012e4":   {false, true},
	} {
		flag, _, _ := strings.Cut(arg, "=")
		for i := range full {
			if args := full[i].Containers[0].Args; slices.Contains(args, arg) != want[i] {
				t.Errorf("%s in %q: want %v", arg, args, want[i])
			}
			if args := plain[i].Containers[0].Args; strings.Contains(strings.Join(args, " "), flag) {
				t.Errorf("%s is a default: %q", flag, args)
			}
		}
	}
}

// helm upgrade --reuse-values keeps the old chart's defaults, so every newer value is missing.
func TestChartUpgradeReusesValues(t *testing.T) {
	for _, values := range []string{"", "serviceAccount: {name: existing}", "serviceAccount: {create: true, annotations: {a: b}}",
		"serviceAccount: {create: true}", "backup: {url: 's3://b'}\nrestore: {toRevision: 5}",
		"tls: {clientSecret: a}", "restore: {snapshotClaim: a}", "networkPolicy: {clientsFrom: [{podSelector: {}}]}",
		"tls: {clientSecret: a, requireClientCertificate: false}", "service: {labels: {a: b}}",
		"auditLog: {size: 1GB}", "auditLog: {enabled: false}"} {
		r := release{name: "store", namespace: "apps", values: values}
		want := mustRender(t, r)
		r.reuse = true
		if got := mustRender(t, r); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %v, want %v", values, got, want)
		}
	}
}

func TestChartRefusesMistakes(t *testing.T) {
	installed := mustRender(t, release{name: "store", namespace: "apps", old: true})
	for values, want := range map[string]string{
		"replicas: 2":          "replicas",
		"tls: {peerSecret: a}": "cannot change the peer URLs",
		"clusterDomain: other": "cannot change the peer URLs",
		"clusterDomain: other\nrestore: {snapshotClaim: a, checkOnly: true}": "cannot change the peer URLs",
		"nameOverride: db":                       "cannot rename store to store-db",
		"fullnameOverride: db":                   "cannot rename store to db",
		"runAsUser: 0":                           "runAsUser",
		"restore: {toTime: 15m}":                 "toTime",
		"restore: {toRevision: 5, latest: true}": "only one of",
		"restore: {checkOnly: true}":             "needs a target",
		"tls: {clientIssuer: {name: a}}":         "needs tls.clientSecret",
		"metrics: {prometheusRule: true}":        "needs metrics.serviceMonitor",
		"backup: {url: 's3://b', encryptTo: a, verifySchedule: '@daily'}": "needs restore.identitySecret",
		"auditLog: {size: 8G}":                  "size",
		"auditLog: {size: 5kB}":                 "size",
		"auditLog: {size: 128}":                 "size",
		"replicaCount: 3":                       "replicaCount",
		"tls: {clientSecrets: a}":               "clientSecrets",
		"backup: {url: 'file:///data'}":         "s3://",
		"restore: {toRevision: 5}":              "needs backup.url",
		"restore: {history: newest}":            "history",
		"serviceAccount: {annotations: {a: b}}": "needs serviceAccount.create",
		"tolerations: [{keys: a}]":              "unknown field",
	} {
		_, err := release{name: "store", namespace: "apps", values: values, existing: installed}.render()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", values, err, want)
		}
	}
	for _, values := range []string{"quota: 1000000000", "fullnameOverride: store", "tls: {clientSecret: a}",
		"tls: {peerSecret: a}\nrestore: {snapshotClaim: a}"} {
		mustRender(t, release{name: "store", namespace: "apps", values: values, existing: installed})
	}
}
