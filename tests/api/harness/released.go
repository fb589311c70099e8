package harness

// Builds released versions of chorad for tests with older members or data.

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

var releaseBuild sync.Mutex

// Released builds a released commit into the tools folder, unless it is there.
func Released(t *testing.T, commit string) string {
	t.Helper()
	releaseBuild.Lock()
	defer releaseBuild.Unlock()
	tools := filepath.Dir(Tool(t, "etcd"))
	built := Command(t, 15*time.Minute, "", nil,
		filepath.Join(Root(), "tests", "tools", "build-release"), commit, tools)
	if built.Code == 3 {
		t.Skip(strings.TrimSpace(built.Stdout))
	}
	if built.Code != 0 {
		t.Fatalf("exit code %d: %s%s", built.Code, built.Stdout, built.Stderr)
	}
	return Tool(t, "chorad-"+commit)
}
