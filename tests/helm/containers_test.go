package helm

// Checks the minimal image, and runs the kubeadm manifest from it.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestMinimalImageSize(t *testing.T) {
	size, err := strconv.Atoi(docker(t, "image", "inspect", "-f", "{{.Size}}", image))
	must(t, err)
	t.Logf("%d bytes", size)
	if size > 48e6 {
		t.Error("the image is larger than 48 MB")
	}
}

func TestLicencesAreShipped(t *testing.T) {
	if readFile(t, chartDir+"/LICENSE") != readFile(t, "../../LICENSE") {
		t.Error("copy LICENSE to the chart")
	}
	container := docker(t, "create", image)
	t.Cleanup(func() { docker(t, "rm", container) })
	for _, file := range []string{"doc/chorad/copyright", "doc/libc6/copyright", "common-licenses/Apache-2.0"} {
		docker(t, "cp", container+":/usr/share/"+file, t.TempDir())
	}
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
