package harness

import (
	"strings"
	"testing"
)

// RequireText ends the test unless the text contains all the parts.
func RequireText(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("the output lacks %q:\n%s", part, text)
		}
	}
}
