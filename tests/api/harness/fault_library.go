package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

var faultLibrary struct {
	sync.Mutex
	image []byte
}

// FaultLibrary returns the path of tests/faults/faultio.c as a library for LD_PRELOAD. That file
// lists its environment variables. Each test process compiles it once.
func FaultLibrary(t testing.TB) string {
	t.Helper()
	if Sanitized() {
		t.Skip("a sanitizer's runtime has to be loaded first")
	}
	if !IsChorad(Chorad(t)) {
		t.Skip("etcd makes its system calls without the C library")
	}
	cc, err := exec.LookPath("cc")
	if err != nil {
		t.Skip("no C compiler for the library that makes calls fail")
	}
	library := filepath.Join(TempDir(t), "libfaultio.so")
	faultLibrary.Lock()
	defer faultLibrary.Unlock()
	if faultLibrary.image != nil {
		return WriteFile(t, library, string(faultLibrary.image), 0o755)
	}
	sources := filepath.Join(Root(), "tests", "faults")
	Run(t, cc, "-std=gnu11", "-O1", "-shared", "-fPIC", "-D_GNU_SOURCE", "-pthread", "-o", library,
		sources+"/faultio.c", sources+"/power.c", "-ldl").Expect(t, 0, "")
	faultLibrary.image, err = os.ReadFile(library)
	Must(t, err)
	return library
}
