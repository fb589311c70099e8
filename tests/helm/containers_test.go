package helm

// Runs the rendered chart and the kubeadm manifest from the minimal image.

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

const chartValues = `
image: {tag: minimal}
tls: {clientSecret: client-tls, peerSecret: peer-tls}
console: {enabled: true}
backup: {url: "s3://backups/store", credentialsSecret: s3, encryptTo: %s}
`

func TestMinimalImageSize(t *testing.T) {
	size, err := strconv.Atoi(docker(t, "image", "inspect", "-f", "{{.Size}}", image))
	must(t, err)
	t.Logf("%d bytes", size)
	if size > 40e6 {
		t.Error("the image is larger than 40 MB")
	}
}

// installation is a release of the chart, with the Secrets and the S3 server that it needs.
type installation struct {
	*node
	release release
	pods    []*corev1.Pod
}

func install(t *testing.T) *installation {
	name := fmt.Sprint("store", os.Getpid())
	i := &installation{node: newNode(t, name+"-peers.apps.svc.cluster.local")}

	identity, err := exec.Command("age-keygen").Output()
	must(t, err)
	_, recipient, _ := strings.Cut(string(identity), "public key: ")
	i.release = release{name: name, namespace: "apps", values: fmt.Sprintf(chartValues, strings.Fields(recipient)[0])}
	i.secrets["age"] = map[string]string{"identity": string(identity)}

	// One certificate for all members, as docs/kubernetes.md requests from cert-manager.
	_, err = i.once(image, "certs", "--out=/node/certs", "--members=all", "--host=*."+i.domain)
	must(t, err)
	secret := map[string]string{
		"ca.crt":  readFile(t, i.dir+"/certs/ca.pem"),
		"tls.crt": readFile(t, i.dir+"/certs/all/server.pem"),
		"tls.key": readFile(t, i.dir+"/certs/all/server.key"),
	}
	i.secrets["client-tls"], i.secrets["peer-tls"] = secret, secret

	must(t, os.MkdirAll(i.dir+"/s3/data/backups", 0o700))
	must(t, os.MkdirAll(i.dir+"/s3/metadata", 0o700))
	i.container(name+"-s3", append([]string{"--user=0", "-v", i.dir + "/s3:/s3"},
		tool("versitygw", ":7070", "/s3/data", "/s3/metadata", "us-east-1", "access", "secret")...)...)
	i.secrets["s3"] = map[string]string{"AWS_ACCESS_KEY_ID": "access", "AWS_SECRET_ACCESS_KEY": "secret",
		"AWS_REGION": "us-east-1", "AWS_ENDPOINT_URL": "http://" + name + "-s3:7070"}

	// The StatefulSet controller names the pods and their claims like this.
	set := ofType[*appsv1.StatefulSet](mustRender(t, i.release))[0]
	for ordinal := range *set.Spec.Replicas {
		pod := &corev1.Pod{Spec: *set.Spec.Template.Spec.DeepCopy()}
		pod.Name = fmt.Sprint(set.Name, "-", ordinal)
		claim := set.Spec.VolumeClaimTemplates[0].Name
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: claim, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim + "-" + pod.Name}}})
		i.pods = append(i.pods, pod)
	}
	return i
}

func (i *installation) connection(pod *corev1.Pod) []string {
	return []string{"--endpoints=https://" + pod.Name + "." + i.domain + ":2379", "--cacert=/node/certs/ca.pem",
		"--cert=/node/certs/client.pem", "--key=/node/certs/client.key"}
}

// etcdctl repeats the command at one member until its output contains the text.
func (i *installation) etcdctl(pod *corev1.Pod, want string, args ...string) (out string) {
	i.t.Helper()
	eventually(i.t, func() (err error) {
		out, err = i.once(tool("etcdctl", append(i.connection(pod), args...)...)...)
		if err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("etcdctl %q printed %q, want %q", args, out, want)
		}
		return err
	})
	return out
}

func (i *installation) loseVolume(pod *corev1.Pod) {
	docker(i.t, "rm", "-f", pod.Name)
	must(i.t, os.RemoveAll(i.volume(pod, "data")))
}

// checkRejoin restarts a pod on an empty volume and gives no other command.
func (i *installation) checkRejoin(pod *corev1.Pod, key, value string) {
	before := i.etcdctl(pod, "", "member", "list")
	i.loseVolume(pod)
	i.start(pod)
	awaitReady(i.t, i.pods...)
	i.etcdctl(pod, value, "get", key)
	if after := i.etcdctl(pod, "", "member", "list"); after == before || strings.Count(after, ", false") != 3 {
		i.t.Fatalf("want three voters, one with a new ID; before:\n%s\nafter:\n%s", before, after)
	}
}

// restore runs the chart's Jobs on empty volumes.
func (i *installation) restore(revision int64) {
	restoring := i.release
	restoring.values += fmt.Sprintf("restore: {toRevision: %d, identitySecret: age}", revision)
	objects := mustRender(i.t, restoring)
	if replicas := *ofType[*appsv1.StatefulSet](objects)[0].Spec.Replicas; replicas != 0 {
		i.t.Errorf("%d members run during the restore", replicas)
	}
	for _, job := range ofType[*batchv1.Job](objects) {
		i.start(&corev1.Pod{ObjectMeta: job.ObjectMeta, Spec: job.Spec.Template.Spec})
		if status := docker(i.t, "wait", job.Name); status != "0" {
			i.t.Fatalf("%s exited with status %s", job.Name, status)
		}
	}
}

// awaitBackup waits until the backup contains the revision.
func (i *installation) awaitBackup(revision int64) {
	args := []string{"--tmpfs=/tmp"}
	for name, value := range i.secrets["s3"] {
		args = append(args, "-e", name+"="+value)
	}
	must(i.t, os.WriteFile(i.dir+"/identity", []byte(i.secrets["age"]["identity"]), 0o600))
	eventually(i.t, func() error {
		_, err := i.once(append(args, image, "backup", "restore", "--backup-url=s3://backups/store",
			"--backup-identity-file=/node/identity", "--data-dir=/tmp/data", fmt.Sprint("--to-revision=", revision))...)
		return err
	})
}

func TestChartContainers(t *testing.T) {
	t.Parallel()
	i := install(t)
	first := i.pods[0]
	i.start(first)
	eventually(t, func() error { return probe(first, first.Spec.Containers[0].StartupProbe) })
	if probe(first, first.Spec.Containers[0].ReadinessProbe) == nil {
		t.Fatal("one of three members is ready")
	}
	i.start(i.pods[1])
	i.start(i.pods[2])
	awaitReady(t, i.pods...)
	var put struct{ Header struct{ Revision int64 } }
	must(t, json.Unmarshal([]byte(i.etcdctl(first, "", "put", "/key", "kept", "-w", "json")), &put))
	i.checkRejoin(i.pods[1], "/key", "kept")

	// This command loads gRPC, which nothing else here needs.
	i.etcdctl(first, "OK", "put", "/key", "mistake")
	preview, _ := i.once(slices.Concat([]string{image, "undo", "--prefix=/", fmt.Sprint("--to-revision=", put.Header.Revision)},
		i.connection(first))...)
	if !strings.Contains(preview, "/key") {
		t.Errorf("chorad undo: %s", preview)
	}

	i.awaitBackup(put.Header.Revision)
	for _, pod := range i.pods {
		i.loseVolume(pod)
	}
	i.restore(put.Header.Revision)
	for _, pod := range i.pods {
		i.start(pod)
	}
	awaitReady(t, i.pods...)
	i.checkRejoin(i.pods[2], "/key", "kept")
}

// A container's network namespace stands in for the host's. etcd writes the data first.
func TestKubeadmManifest(t *testing.T) {
	t.Parallel()
	name := fmt.Sprint("kubeadm", os.Getpid())
	n := newNode(t, name, "--subnet=198.18.79.0/24")
	const address = "198.18.79.100"
	objects, err := decode(strings.NewReplacer("@NAME@", name, "@ADDRESS@", address, "@IMAGE@", image,
		"@CLUSTER@", name+"=https://"+address+":2380").Replace(readFile(t, "../../packaging/kubeadm/etcd.yaml")))
	must(t, err)
	pod := ofType[*corev1.Pod](objects)[0]
	pod.Name = name

	_, err = n.once(image, "certs", "--out=/node/certs", "--members="+name, "--host=127.0.0.1,"+address)
	must(t, err)
	pki, data := n.volume(pod, "etcd-certs"), n.volume(pod, "etcd-data")
	must(t, os.MkdirAll(pki, 0o700))
	must(t, os.MkdirAll(data, 0o700))
	for to, from := range map[string]string{"ca.crt": "../ca.pem", "server.crt": "server.pem", "server.key": "server.key",
		"peer.crt": "peer.pem", "peer.key": "peer.key"} {
		must(t, os.Link(filepath.Join(n.dir, "certs", name, from), filepath.Join(pki, to)))
	}
	etcdctl := func(args ...string) (string, error) {
		return n.once(tool("etcdctl", append([]string{"--endpoints=https://" + address + ":2379",
			"--cacert=/node/certs/ca.pem", "--cert=/node/certs/client.pem", "--key=/node/certs/client.key"}, args...)...)...)
	}

	etcd := pod.DeepCopy()
	command := &etcd.Spec.Containers[0].Command
	*command = slices.DeleteFunc(*command, func(flag string) bool { return flag == "--bootstrap-require-all" })
	(*command)[0] = "/etcd"
	n.start(etcd, "--ip", address, "-v", os.Getenv("TOOLS")+"/etcd:/etcd:ro")
	awaitReady(t, etcd)
	_, err = etcdctl("put", "/registry/old", "from-etcd")
	must(t, err)
	docker(t, "stop", name)
	docker(t, "rm", name)

	n.start(pod, "--ip", address)
	awaitReady(t, pod)
	if out, err := etcdctl("get", "/registry/old"); !strings.Contains(out, "from-etcd") {
		t.Errorf("got %q, %v", out, err)
	}
}
