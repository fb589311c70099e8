package api

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// TestManual runs the commands of the README and the operators' pages as
// written, each page on simulated hosts of its own. The markup is described in
// docs/internals/testing.md, and the hosts in testdata/manual/sandbox.sh.
func TestManual(t *testing.T) {
	t.Parallel()
	if !harness.IsChorad(harness.Chorad(t)) {
		t.Skip("the manual describes chorad, and another server is under test")
	}
	for _, path := range markdownFiles(t, "README.md", "docs/*.md",
		"docs/reference/*.md") {
		// Its commands are benchmarks that run for hours.
		if path == "docs/performance.md" {
			continue
		}
		// The package "compose" runs its commands on containers.
		if path == "docs/compose.md" {
			continue
		}
		t.Run(strings.TrimSuffix(filepath.Base(path), ".md"), func(t *testing.T) {
			t.Parallel()
			dir := harness.Memory
			// A booted host's root is an overlay, which older kernels cannot keep on tmpfs.
			if os.Getenv("MANUAL_ROOT") != "" {
				dir = harness.Disk
			}
			script := &manualScript{t: t, dir: dir(t)}
			script.add(path, os.Getenv("MANUAL_SECTION"))
			if script.blocks > 0 {
				script.run()
			}
		})
	}
}

// manualScript collects the steps of a page as calls into sandbox.sh.
type manualScript struct {
	t      *testing.T
	dir    string
	text   strings.Builder
	blocks int
}

var blockOption = regexp.MustCompile(`(\w+)(?:=("[^"]*"|\S+))?`)

// add appends the steps of one section of a page, or of all if section is "".
func (s *manualScript) add(path, section string) {
	page := harness.ReadPage(s.t, harness.Root(), path)
	if section != "" && !page.Anchors[section] {
		s.t.Fatalf("%s has no section #%s", path, section)
	}
	for _, line := range page.Indented {
		s.t.Errorf("%s:%d: use a fenced code block", path, line)
	}
	for _, step := range page.Steps {
		if section != "" && step.Section != section {
			continue
		}
		where := fmt.Sprintf("%s:%d", path, step.Line)
		target, follow := strings.CutPrefix(step.Text, "follow ")
		switch {
		case step.Hidden && follow:
			file, anchor, _ := strings.Cut(target, "#")
			s.add(filepath.Join(filepath.Dir(path), file), anchor)
		case step.Hidden:
			fmt.Fprintf(&s.text, "at %s\n%s\n", where, step.Text)
		default:
			s.addBlock(where, step)
		}
	}
}

func (s *manualScript) addBlock(where string, step harness.PageStep) {
	language, options, _ := strings.Cut(step.Info, " ")
	// The package "examples" compares Go and Python blocks with the programs that it runs.
	if slices.Contains([]string{"text", "json", "yaml", "go", "python"}, language) {
		return
	}
	if language != "sh" {
		s.t.Fatalf("%s: label the block sh, text, json, yaml, go or python", where)
	}
	hosts, mode := "admin", "in_turn"
	for _, option := range blockOption.FindAllStringSubmatch(options, -1) {
		switch name, value := option[1], option[2]; {
		case name == "skip" && len(value) > len(`""`):
			s.t.Logf("%s: not run, %s:\n%s", where, value, step.Text)
			return
		case name == "on" && value != "":
			hosts = strings.ReplaceAll(value, ",", " ")
		case name == "together" || name == "retry" || name == "background":
			mode = name
		default:
			s.t.Fatalf("%s: invalid option %s", where, option[0])
		}
	}
	s.blocks++
	file := s.write(fmt.Sprintf("block%d.sh", s.blocks), step.Text)
	fmt.Fprintf(&s.text, "at %s\n%s %q %s\n", where, mode, file, hosts)
}

func (s *manualScript) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *manualScript) run() {
	t := s.t
	// The PID namespace ends every process of the page when the script exits.
	namespaces := []string{"--net", "--mount", "--pid", "--fork",
		"--kill-child", "--mount-proc"}
	owner := "2379"
	if os.Geteuid() != 0 {
		namespaces, owner = append(namespaces, "--map-root-user"), "0"
	}
	probe := harness.Command(t, time.Minute, "", nil, "unshare",
		append(namespaces, "true")...)
	if probe.Code != 0 {
		t.Skipf("this test needs root or user namespaces: %s", probe.Stderr)
	}
	// The manual installs Debian's etcdctl. MANUAL_ETCDCTL selects another.
	etcdctl := os.Getenv("MANUAL_ETCDCTL")
	if etcdctl == "" {
		etcdctl = harness.OldTool(t, "etcdctl-3.4")
	}
	if strings.Contains(s.text.String(), "prometheus_package") {
		harness.OldTool(t, "prometheus") // skips the page if Debian's package was not available
	}
	env := []string{"SANDBOX=" + s.dir, "REPOSITORY=" + harness.Root(),
		"SERVICE_UID=" + owner, "CHORAD=" + harness.Chorad(t),
		"MANUAL_ETCDCTL=" + etcdctl,
		"TOOLS=" + filepath.Dir(harness.Tool(t, "versitygw")),
		"OLD_ETCD=" + harness.Tool(t, "etcd-3.5"),
		"NEW_ETCD=" + harness.Tool(t, "etcd")}
	sandbox := filepath.Join(harness.Root(), "tests/api/testdata/manual/sandbox.sh")
	got := harness.Command(t, harness.Size(8*time.Minute, 25*time.Minute), "", env, "unshare",
		append(namespaces, "bash", sandbox, s.write("page.sh", s.text.String()))...)
	if got.Code != 0 {
		t.Fatalf("exit code %d:\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
	t.Logf("%d blocks run", s.blocks)
	if os.Getenv("MANUAL_VERBOSE") != "" {
		t.Log(got.Stdout)
	}
}
