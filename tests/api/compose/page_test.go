package compose

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const page = "docs/compose.md"

var (
	printedPattern = regexp.MustCompile(`^printed '(.*)'$`)
	terminalCodes  = regexp.MustCompile("\r|\x1b\\[[0-9;?]*[a-zA-Z]")
)

// block is a command block of the page.
type block struct {
	line    int
	heading string
	// mode is "", "retry", "fails", or "warns" if exit status 3 is allowed.
	mode    string
	script  string
	printed *regexp.Regexp
}

func readBlocks(t *testing.T) []block {
	var blocks []block
	for _, step := range harness.ReadPage(t, harness.Root(), page).Steps {
		language, mode, _ := strings.Cut(step.Info, " ")
		printed := printedPattern.FindStringSubmatch(step.Text)
		switch {
		case step.Hidden && printed != nil && len(blocks) > 0:
			blocks[len(blocks)-1].printed = regexp.MustCompile(printed[1])
		case language == "sh" && slices.Contains([]string{"", "retry", "fails", "warns"}, mode):
			blocks = append(blocks, block{step.Line, step.Heading, mode, step.Text, regexp.MustCompile("")})
		default:
			t.Fatalf("%s:%d: the test cannot run this step", page, step.Line)
		}
	}
	return blocks
}

// under returns the blocks under a heading. The replacements are pairs of an example in the
// page and the reader's own value.
func under(t *testing.T, heading string, replacements ...string) []block {
	t.Helper()
	blocks := slices.DeleteFunc(readBlocks(t), func(b block) bool { return b.heading != heading })
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands under #%s", page, heading)
	}
	for pair := range slices.Chunk(replacements, 2) {
		if !slices.ContainsFunc(blocks, func(b block) bool { return strings.Contains(b.script, pair[0]) }) {
			t.Fatalf("%s#%s does not contain %q", page, heading, pair[0])
		}
	}
	for i := range blocks {
		blocks[i].script = strings.NewReplacer(replacements...).Replace(blocks[i].script)
	}
	return blocks
}

// follow runs the blocks under a heading, and returns the output of the last.
func (c *checkout) follow(heading string, replacements ...string) string {
	c.t.Helper()
	return c.run(under(c.t, heading, replacements...)...)
}

func (c *checkout) run(blocks ...block) (output string) {
	c.t.Helper()
	for _, b := range blocks {
		begin := time.Now()
		for {
			var status int
			status, output = c.inTerminal(b.script)
			if b.accepts(status) && b.printed.MatchString(output) {
				break
			}
			if b.mode != "retry" || time.Since(begin) > 2*harness.Patience() {
				c.t.Fatalf("%s:%d: exit status %d, want the output %q:\n%s\n%s", page, b.line, status, b.printed, b.script, output)
			}
			time.Sleep(500 * time.Millisecond)
		}
		c.t.Logf("%s:%d took %.0f s:\n%s", page, b.line, time.Since(begin).Seconds(), output)
	}
	return output
}

func (b block) accepts(status int) bool {
	if b.mode == "fails" {
		return status != 0
	}
	return status == 0 || (status == 3 && b.mode == "warns")
}

// inTerminal runs a script on a terminal, which "exec" and "run" of Compose expect.
func (c *checkout) inTerminal(script string) (status int, output string) {
	harness.WriteFile(c.t, filepath.Join(c.dir, "../block.sh"), c.spell(script), 0o644)
	got := c.try("exec script -qec 'stty cols 200 rows 50; bash -e ../block.sh' /dev/null")
	return got.Code, terminalCodes.ReplaceAllString(got.Stdout+got.Stderr, "")
}
