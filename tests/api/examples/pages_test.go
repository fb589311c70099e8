package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(harness.Root(), path))
	harness.Must(t, err)
	return string(text)
}

// TestExcerpts checks that each Go and Python block of the manual consists of consecutive
// lines of an example, apart from the indentation.
func TestExcerpts(t *testing.T) {
	t.Parallel()
	indentation := regexp.MustCompile(`(?m)^[ \t]+`)
	lines := func(text string) string { return "\n" + indentation.ReplaceAllString(text, "") }
	sources := map[string]string{
		"go":     read(t, "docs/examples/go/main.go") + read(t, "docs/examples/go/worker/main.go"),
		"python": read(t, "docs/examples/python/agent.py")}
	const page = "docs/applications.md"
	blocks := regexp.MustCompile("(?s)```(go|python)\n(.*?)```").FindAllStringSubmatch(read(t, page), -1)
	if len(blocks) == 0 {
		t.Errorf("%s has no excerpt", page)
	}
	for _, block := range blocks {
		if !strings.Contains(lines(sources[block[1]]), lines(block[2])) {
			t.Errorf("%s quotes lines that are in no %s example:\n%s", page, block[1], block[2])
		}
	}
}

// TestModuleVersions checks that the Go example has the module versions of these tests. With
// others, its build would download and compile the client a second time.
func TestModuleVersions(t *testing.T) {
	t.Parallel()
	tests := read(t, "tests/api/go.mod")
	modules := regexp.MustCompile(`(?m)^\t\S+ v\S+`).FindAllString(read(t, "docs/examples/go/go.mod"), -1)
	if len(modules) == 0 {
		t.Error("docs/examples/go/go.mod requires no module")
	}
	for _, module := range modules {
		if !strings.Contains(tests, module+"\n") && !strings.Contains(tests, module+" ") {
			t.Errorf("docs/examples/go/go.mod requires %s, but tests/api/go.mod does not", strings.TrimSpace(module))
		}
	}
}
