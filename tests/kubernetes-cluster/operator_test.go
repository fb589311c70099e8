// Package kubernetes runs a real Kubernetes cluster on chorad, and installs the chart in it with the real Helm.
// The script `cluster` provides that cluster: go test -exec ./cluster
package kubernetes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

const timeout = 8 * time.Minute

// operator runs the manual's commands in a directory that has a link to packaging/.
type operator struct {
	t         *testing.T
	namespace string
	dir       string
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}

func newOperator(t *testing.T, namespace string) *operator {
	if os.Getenv("KUBE_DIR") == "" {
		t.Fatal("there is no test cluster; run scripts/test kubernetes-cluster")
	}
	o := &operator{t, namespace, t.TempDir()}
	packaging, err := filepath.Abs("../../packaging")
	must(t, err)
	must(t, os.Symlink(packaging, o.dir+"/packaging"))
	return o
}

// try runs shell commands, in which the word apps stands for the operator's namespace.
// A prefix is a command that runs the shell.
func (o *operator) try(script string, prefix ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	args := append(prefix, "bash", "-ec", regexp.MustCompile(`\bapps\b`).ReplaceAllString(script, o.namespace))
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Dir, command.WaitDelay = o.dir, time.Second
	out, err := command.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (o *operator) sh(script string, prefix ...string) string {
	o.t.Helper()
	out, err := o.try(script, prefix...)
	must(o.t, err)
	return out
}

// onNode runs the commands as root on that node, in the same directory.
func (o *operator) onNode(node, script string) string {
	o.t.Helper()
	return o.sh(script, os.Getenv("HERE")+"/on-node", strings.TrimPrefix(node, "node-"))
}

// refused runs commands that must fail with that message.
func (o *operator) refused(script, message string) {
	o.t.Helper()
	if out, err := o.try(script); err == nil || !strings.Contains(out, message) {
		o.t.Fatalf("%s did not fail with %q: %s", script, message, out)
	}
}

// prints repeats the commands until their output contains the text, and returns that output.
func (o *operator) prints(script, text string) (out string) {
	o.t.Helper()
	eventually(o.t, func() error {
		if out, _ = o.try(script); !strings.Contains(out, text) {
			time.Sleep(2 * time.Second) // kubectl takes CPU time from the members
			return fmt.Errorf("%s does not print %q: %s", script, text, out)
		}
		return nil
	})
	return out
}

func (o *operator) get(object, jsonPath string) string {
	o.t.Helper()
	return o.sh(fmt.Sprintf("kubectl --namespace apps get %s -o jsonpath='%s'", object, jsonPath))
}

// manual returns the shell blocks under a heading of docs/kubernetes.md.
func (o *operator) manual(heading string) []string { return o.blocks("kubernetes.md", heading) }

func (o *operator) blocks(page, heading string) (blocks []string) {
	_, section, _ := strings.Cut(readFile(o.t, "../../docs/"+page), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, block := range regexp.MustCompile("(?s)```sh[^\n]*\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, block[1])
	}
	if blocks == nil {
		o.t.Fatalf("docs/%s has no commands under %q", page, heading)
	}
	return blocks
}
