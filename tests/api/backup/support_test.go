package backup

// Equivalents of helpers in the root folder that only this package needs.

import (
	"testing"

	"chorad.tests/api/harness"
)

func etcdutl(t *testing.T, args ...string) harness.Result {
	t.Helper()
	return harness.Command(t, harness.Patience(), "", nil,
		harness.Tool(t, "etcdutl"), args...)
}
