package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// cString captures a sequence of string literals and macros.
const cString = `((?:"[^"\n]*" *|[A-Z][A-Z0-9_]+ *)+)`

var (
	cStringPart = regexp.MustCompile(`"[^"]*"|\w+`)
	plainName   = regexp.MustCompile(`^[\w./-]+$`)
)

// serverSource returns all C files and headers, with continued macros and argument lists on one line.
func serverSource(t *testing.T) string {
	var text strings.Builder
	for _, dir := range []string{"include", "src"} {
		harness.Must(t, filepath.WalkDir(filepath.Join(harness.Root(), dir), func(path string, _ os.DirEntry, err error) error {
			if ext := filepath.Ext(path); err != nil || ext != ".c" && ext != ".h" {
				return err
			}
			content, err := os.ReadFile(path)
			text.Write(content)
			return err
		}))
	}
	return strings.NewReplacer("\\\n", " ", ",\n", ", ", "(\n", "(").Replace(text.String())
}

// expandCString returns the value of a cString. A macro that is not a string adds nothing.
func expandCString(expression string, macros map[string]string) (value string) {
	for _, part := range cStringPart.FindAllString(expression, -1) {
		if part[0] == '"' {
			value += strings.Trim(part, `"`)
		} else {
			value += expandCString(macros[part], macros)
		}
	}
	return value
}

// TestManualFormats checks that the first column of a table in formats.md has each route, header
// and file name of the source. It misses a file name that is only part of a format string.
func TestManualFormats(t *testing.T) {
	t.Parallel()
	source, macros := serverSource(t), map[string]string{}
	for _, match := range regexp.MustCompile(`#define (\w+) +`+cString).FindAllStringSubmatch(source, -1) {
		macros[match[1]] = match[2]
	}
	page := readRepositoryFile(t, "docs/reference/formats.md")
	// The later tables have fields and buckets, whose names a file could share.
	page, _, _ = strings.Cut(page, "\n## Member status")
	listed := strings.Join(regexp.MustCompile(`\n\|[^|]*`).FindAllString(page, -1), "")
	// member.tmp has the contents of member, and the WAL directory has its own table.
	asListed := strings.NewReplacer("member.tmp/wal/", "", "member/wal/", "", "member.tmp/", "member/", "..", "")
	for _, pattern := range []string{
		`("/chorad/[\w/-]+)`,
		`("[Xx]-[Cc]horad-[\w-]+)`,
		`#define DATA_\w+ +` + cString,
		`data_path\([^,;]+, +` + cString + `\)`,
		`managed_file_\w+\([^,;]+, +` + cString + `[,)]`,
		`mem_printf\("%s/" ([A-Z_ ]+),`,
	} {
		matches := regexp.MustCompile(pattern).FindAllStringSubmatch(source, -1)
		if len(matches) == 0 {
			t.Errorf("nothing in the source matches %s", pattern)
		}
		for _, match := range matches {
			// The first two patterns end before the closing quote.
			name := strings.Trim(asListed.Replace(expandCString(match[1]+`"`, macros)), "/")
			if !plainName.MatchString(name) {
				continue // a number, a parent directory or a pattern for fnmatch
			}
			if strings.HasSuffix(name, "-") {
				name += "TIME"
			}
			if !regexp.MustCompile("[`/]" + regexp.QuoteMeta(name) + "[`/]").MatchString(listed) {
				t.Errorf("docs/reference/formats.md does not list %s (from %s)", name, match[0])
			}
		}
	}
}
