package helm

// Runs the pods of one installation, so that CI notices if the chart and the image no longer fit together.

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

const podValues = `
image: {tag: minimal}
tls: {clientSecret: tls, peerSecret: tls, requireClientCertificate: false}
auth: {rootPasswordSecret: root}
console: {enabled: true}
`

// issueCertificate returns a Secret as the chart requests it from cert-manager: one certificate
// for all members, without a subject.
func (n *node) issueCertificate() map[string]string {
	_, err := n.once(image, "certs", "--out=/node/certs", "--members=all")
	must(n.t, err)
	ca, err := tls.LoadX509KeyPair(n.dir+"/certs/ca.pem", n.dir+"/certs/ca.key")
	must(n.t, err)
	old, err := tls.LoadX509KeyPair(n.dir+"/certs/all/server.pem", n.dir+"/certs/all/server.key")
	must(n.t, err)
	issued, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{DNSNames: []string{"*." + n.domain},
		NotBefore: old.Leaf.NotBefore, NotAfter: old.Leaf.NotAfter, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}},
		ca.Leaf, old.Leaf.PublicKey, ca.PrivateKey)
	must(n.t, err)
	return map[string]string{
		"ca.crt":  readFile(n.t, n.dir+"/certs/ca.pem"),
		"tls.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issued})),
		"tls.key": readFile(n.t, n.dir+"/certs/all/server.key"),
	}
}

// memberPod names a pod and its claim as the StatefulSet controller does.
func memberPod(set *appsv1.StatefulSet, ordinal int) *corev1.Pod {
	pod := &corev1.Pod{Spec: *set.Spec.Template.Spec.DeepCopy()}
	pod.Name = fmt.Sprint(set.Name, "-", ordinal)
	claim := set.Spec.VolumeClaimTemplates[0].Name
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: claim, VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim + "-" + pod.Name}}})
	return pod
}

func TestChartPodsRun(t *testing.T) {
	name := fmt.Sprint("store", os.Getpid())
	n := newNode(t, name+"-peers.apps.svc.cluster.local")
	objects := mustRender(t, release{name: name, namespace: "apps", values: podValues})
	n.secrets["tls"] = n.issueCertificate()
	n.secrets["root"] = map[string]string{"password": "a:b c"}
	n.secrets[name+"-members"] = ofType[*corev1.ConfigMap](objects)[0].Data

	var pods []*corev1.Pod
	for ordinal := range 3 {
		pods = append(pods, memberPod(ofType[*appsv1.StatefulSet](objects)[0], ordinal))
		n.start(pods[ordinal], "--restart=on-failure")
	}
	awaitReady(t, pods...)

	var logs string
	for _, job := range ofType[*batchv1.Job](objects) {
		n.start(&corev1.Pod{ObjectMeta: job.ObjectMeta, Spec: job.Spec.Template.Spec})
		if status := docker(t, "wait", job.Name); status != "0" {
			t.Fatalf("%s exited with status %s", job.Name, status)
		}
		logs += docker(t, "logs", job.Name)
	}
	mustContain(t, logs, "authentication is enabled", "has 3 member")

	endpoint := []string{"--endpoints=https://" + pods[2].Name + "." + n.domain + ":2379", "--cacert=/node/certs/ca.pem"}
	if out, _ := n.once(tool("etcdctl", append(endpoint, "put", "/key", "value")...)...); !strings.Contains(out, "user name is empty") {
		t.Errorf("a write without a password: %s", out)
	}
	endpoint = append(endpoint, "--user=root", "--password=a:b c", "--dial-timeout=1m", "--command-timeout=1m")
	_, err := n.once(tool("etcdctl", append(endpoint, "put", "/key", "value")...)...)
	must(t, err)

	// This command loads gRPC's libraries from the minimal image.
	preview, _ := n.once(append([]string{image, "undo", "--prefix=/", "--to-revision=1"}, endpoint...)...)
	mustContain(t, preview, "/key")

	docker(t, "stop", "--time=60", pods[0].Name)
	if status := docker(t, "inspect", "-f", "{{.State.ExitCode}}", pods[0].Name); status == "137" {
		t.Errorf("%s ignored SIGTERM", pods[0].Name)
	}
}
