package harness

// Runs the commands of the manual in a sandbox.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// ManualScript collects the steps of a page as calls into sandbox.sh.
type ManualScript struct {
	T      *testing.T
	Dir    string
	Text   strings.Builder
	Blocks int
}

var blockOption = regexp.MustCompile(`(\w+)(?:=("[^"]*"|\S+))?`)

// Add appends the steps of one section of a page, or of all if section is "".
func (s *ManualScript) Add(path, section string) {
	page := ReadPage(s.T, Root(), path)
	if section != "" && !page.Anchors[section] {
		s.T.Fatalf("%s has no section #%s", path, section)
	}
	for _, line := range page.Indented {
		s.T.Errorf("%s:%d: use a fenced code block", path, line)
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
			s.Add(filepath.Join(filepath.Dir(path), file), anchor)
		case step.Hidden:
			fmt.Fprintf(&s.Text, "at %s\n%s\n", where, step.Text)
		default:
			s.addBlock(where, step)
		}
	}
}

func (s *ManualScript) addBlock(where string, step PageStep) {
	language, options, _ := strings.Cut(step.Info, " ")
	// The package "examples" compares Go and Python blocks with the programs that it runs.
	if slices.Contains([]string{"text", "json", "yaml", "go", "python"}, language) {
		return
	}
	if language != "sh" {
		s.T.Fatalf("%s: label the block sh, text, json, yaml, go or python", where)
	}
	hosts, mode := "admin", "in_turn"
	for _, option := range blockOption.FindAllStringSubmatch(options, -1) {
		switch name, value := option[1], option[2]; {
		case name == "skip" && len(value) > len(`""`):
			s.T.Logf("%s: not run, %s:\n%s", where, value, step.Text)
			return
		case name == "on" && value != "":
			hosts = strings.ReplaceAll(value, ",", " ")
		case name == "together" || name == "retry" || name == "background":
			mode = name
		default:
			s.T.Fatalf("%s: invalid option %s", where, option[0])
		}
	}
	s.Blocks++
	file := s.write(fmt.Sprintf("block%d.sh", s.Blocks), step.Text)
	fmt.Fprintf(&s.Text, "at %s\n%s %q %s\n", where, mode, file, hosts)
}

func (s *ManualScript) write(name, text string) string {
	path := filepath.Join(s.Dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		s.T.Fatal(err)
	}
	return path
}

func (s *ManualScript) Run() {
	t := s.T
	// The PID namespace ends every process of the page when the script exits.
	namespaces := []string{"--net", "--mount", "--pid", "--fork",
		"--kill-child", "--mount-proc"}
	owner := "2379"
	if os.Geteuid() != 0 {
		namespaces, owner = append(namespaces, "--map-root-user"), "0"
	}
	probe := Command(t, time.Minute, "", nil, "unshare",
		append(namespaces, "true")...)
	if probe.Code != 0 {
		t.Skipf("this test needs root or user namespaces: %s", probe.Stderr)
	}
	// The manual installs Debian's etcdctl. MANUAL_ETCDCTL selects another.
	etcdctl := os.Getenv("MANUAL_ETCDCTL")
	if etcdctl == "" {
		etcdctl = OldTool(t, "etcdctl-3.4")
	}
	if strings.Contains(s.Text.String(), "prometheus_package") {
		OldTool(t, "prometheus") // skips the page if Debian's package was not available
	}
	env := []string{"SANDBOX=" + s.Dir, "REPOSITORY=" + Root(),
		"SERVICE_UID=" + owner, "CHORAD=" + Chorad(t),
		"MANUAL_ETCDCTL=" + etcdctl,
		"TOOLS=" + filepath.Dir(Tool(t, "versitygw")),
		"OLD_ETCD=" + Tool(t, "etcd-3.5"),
		"NEW_ETCD=" + Tool(t, "etcd")}
	sandbox := filepath.Join(Root(), "tests/api/testdata/manual/sandbox.sh")
	got := Command(t, Size(8*time.Minute, 25*time.Minute), "", env, "unshare",
		append(namespaces, "bash", sandbox, s.write("page.sh", s.Text.String()))...)
	if got.Code != 0 {
		t.Fatalf("exit code %d:\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
	t.Logf("%d blocks run", s.Blocks)
	if os.Getenv("MANUAL_VERBOSE") != "" {
		t.Log(got.Stdout)
	}
}
