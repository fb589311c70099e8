package helm

// Runs a pod's container in Docker, as the kubelet would: with its command, variables,
// security context, volumes and probes.

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// image is the Dockerfile's minimal target. `scripts/test kubernetes` builds it.
const image = "chorad:minimal"

const patience = 2 * time.Minute

func run(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s", name, args, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := run("docker", args...)
	must(t, err)
	return out
}

func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	// Most attempts start processes, so frequent ones would take the CPU from the members.
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}

// node stands in for the nodes of a cluster: a Docker network without a route to the
// outside, and a directory for the volumes.
type node struct {
	t       *testing.T
	domain  string // the network's name, which Docker's DNS appends to container names
	dir     string
	secrets map[string]map[string]string // and ConfigMaps
}

func newNode(t *testing.T, domain string) *node {
	n := &node{t, domain, t.TempDir(), map[string]map[string]string{}}
	docker(t, "network", "create", "--internal", domain)
	t.Cleanup(func() { _, _ = run("docker", "network", "rm", domain) })
	return n
}

// container starts a container in the background. Its log is printed if the test fails.
func (n *node) container(name string, args ...string) {
	id := docker(n.t, slices.Concat([]string{"run", "-d", "--pull=never", "--name", name, "--network", n.domain}, args)...)
	n.t.Cleanup(func() {
		if log, err := run("docker", "logs", "--tail=30", id); err == nil && n.t.Failed() {
			n.t.Logf("%s:\n%s", name, log)
		}
		_, _ = run("docker", "rm", "-fv", id)
	})
}

// tool returns the arguments of `docker run` for a static program in build/tools.
func tool(name string, args ...string) []string {
	path := filepath.Join(os.Getenv("TOOLS"), name)
	return append([]string{"-v", path + ":/" + name + ":ro", "--entrypoint", "/" + name, image}, args...)
}

// once runs a container to its end. It runs as root and has the node's directory at /node.
func (n *node) once(args ...string) (string, error) {
	return run("docker", append([]string{"run", "--rm", "--pull=never", "--user=0", "--network", n.domain,
		"-v", n.dir + ":/node"}, args...)...)
}

// volume returns the directory of a pod's volume. A new one gets the pod's fsGroup.
func (n *node) volume(pod *corev1.Pod, name string) string {
	source := pod.Spec.Volumes[slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })]
	group := int(*pod.Spec.SecurityContext.FSGroup)
	if claim := source.PersistentVolumeClaim; claim != nil {
		dir := filepath.Join(n.dir, claim.ClaimName)
		must(n.t, os.MkdirAll(dir+"/lost+found", 0o700))
		must(n.t, os.Chown(dir, 0, group))
		must(n.t, os.Chmod(dir, 0o775|os.ModeSetgid))
		return dir
	}
	dir := n.t.TempDir()
	must(n.t, os.Chmod(dir, 0o755))
	for key, content := range n.secrets[source.Secret.SecretName] {
		must(n.t, os.WriteFile(dir+"/"+key, []byte(content), os.FileMode(*source.Secret.DefaultMode)))
		must(n.t, os.Chown(dir+"/"+key, 0, group))
	}
	return dir
}

func (n *node) environment(pod *corev1.Pod) map[string]string {
	variables := map[string]string{}
	for _, variable := range pod.Spec.Containers[0].Env {
		variables[variable.Name] = variable.Value
		switch from := variable.ValueFrom; {
		case from == nil:
		case from.SecretKeyRef != nil:
			variables[variable.Name] = n.secrets[from.SecretKeyRef.Name][from.SecretKeyRef.Key]
		case from.ConfigMapKeyRef != nil:
			variables[variable.Name] = n.secrets[from.ConfigMapKeyRef.Name][from.ConfigMapKeyRef.Key]
		case from.FieldRef.FieldPath == "metadata.name":
			variables[variable.Name] = pod.Name
		}
	}
	return variables
}

// start runs the pod's only container under the pod's name.
func (n *node) start(pod *corev1.Pod, options ...string) {
	c := pod.Spec.Containers[0]
	if !*c.SecurityContext.ReadOnlyRootFilesystem || *c.SecurityContext.AllowPrivilegeEscalation {
		n.t.Error("the container can write to its image or gain privileges")
	}
	options = append(options, "--hostname", pod.Name, "--read-only", "--security-opt=no-new-privileges",
		"--cap-drop", string(c.SecurityContext.Capabilities.Drop[0]),
		"--memory", fmt.Sprint(c.Resources.Limits.Memory().Value()),
		"--user", fmt.Sprint(*pod.Spec.SecurityContext.RunAsUser, ":", *pod.Spec.SecurityContext.RunAsGroup))
	for _, mount := range c.VolumeMounts {
		mode := map[bool]string{true: "ro", false: "rw"}[mount.ReadOnly]
		options = append(options, "-v", n.volume(pod, mount.Name)+":"+mount.MountPath+":"+mode)
	}
	command := slices.Concat(c.Command, c.Args)
	for name, value := range n.environment(pod) {
		options = append(options, "-e", name+"="+value)
		for i := range command {
			command[i] = strings.ReplaceAll(command[i], "$("+name+")", value)
		}
	}
	n.container(pod.Name, slices.Concat(options, []string{"--entrypoint", command[0], c.Image}, command[1:])...)
}

// probe sends a probe's request from the pod's network namespace.
func probe(pod *corev1.Pod, p *corev1.Probe) error {
	found, err := run("docker", "inspect", "-f",
		"{{.State.Running}} {{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", pod.Name)
	fields := strings.Fields(found)
	if err != nil || len(fields) != 3 || fields[0] != "true" {
		return fmt.Errorf("%s is not running: %s", pod.Name, found)
	}
	host, port := fields[2], p.HTTPGet.Port.IntVal
	for _, named := range pod.Spec.Containers[0].Ports {
		if named.Name == p.HTTPGet.Port.StrVal {
			port = named.ContainerPort
		}
	}
	_, err = run("nsenter", "-n", "-t", fields[1], "curl", "-fsS", "--noproxy", "*", "-m", fmt.Sprint(p.TimeoutSeconds),
		fmt.Sprintf("http://%s:%d%s", host, port, p.HTTPGet.Path))
	return err
}

// awaitReady waits until all three probes of each pod pass.
func awaitReady(t *testing.T, pods ...*corev1.Pod) {
	t.Helper()
	for _, pod := range pods {
		c := pod.Spec.Containers[0]
		for _, p := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			eventually(t, func() error { return probe(pod, p) })
		}
	}
}
