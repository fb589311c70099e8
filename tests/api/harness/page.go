package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Page is a Markdown file, split into the parts that tests check.
type Page struct {
	Anchors map[string]bool
	Links   []PageLink
	Steps   []PageStep
	// Indented has the lines of code blocks that have no fence.
	Indented []int
}

type PageLink struct {
	Line   int
	Target string
}

// PageStep is a fenced code block or a "<!-- test: COMMAND -->" comment.
type PageStep struct {
	Line    int
	Section string // anchor of the enclosing level-2 heading
	Heading string // anchor of the nearest heading of any level
	Hidden  bool   // a comment, not a block
	Info    string // the text after the opening fence
	Text    string
}

var (
	headingPattern  = regexp.MustCompile(`^(#+) (.*)`)
	linkPattern     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	codeSpanPattern = regexp.MustCompile("`[^`]*`")
	hiddenPattern   = regexp.MustCompile(`^<!-- test: (.*) -->$`)
	notInAnchor     = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// headingAnchor returns the anchor that GitHub generates for a heading.
func headingAnchor(title string) string {
	plain := notInAnchor.ReplaceAllString(strings.ToLower(title), "")
	return strings.ReplaceAll(plain, " ", "-")
}

// ReadPage parses the Markdown file at path below root.
func ReadPage(t testing.TB, root, path string) Page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	Must(t, err)
	page := Page{Anchors: map[string]bool{}}
	var block *PageStep
	section, nearest, previous := "", "", ""
	for i, line := range strings.Split(string(text), "\n") {
		info, fence := strings.CutPrefix(strings.TrimSpace(line), "```")
		heading := headingPattern.FindStringSubmatch(line)
		hidden := hiddenPattern.FindStringSubmatch(line)
		switch {
		case block != nil && fence:
			page.Steps, block = append(page.Steps, *block), nil
		case block != nil:
			block.Text += line + "\n"
		case fence:
			block = &PageStep{Line: i + 1, Section: section, Heading: nearest, Info: info}
		case heading != nil:
			nearest = headingAnchor(heading[2])
			page.Anchors[nearest] = true
			if len(heading[1]) == 2 {
				section = nearest
			}
		case hidden != nil:
			page.Steps = append(page.Steps, PageStep{Line: i + 1,
				Section: section, Heading: nearest, Hidden: true, Text: hidden[1]})
		case previous == "" && strings.HasPrefix(line, "    "):
			page.Indented = append(page.Indented, i+1)
		default:
			prose := codeSpanPattern.ReplaceAllString(line, "code")
			for _, link := range linkPattern.FindAllStringSubmatch(prose, -1) {
				page.Links = append(page.Links, PageLink{i + 1, link[1]})
			}
		}
		previous = line
	}
	if block != nil {
		t.Fatalf("%s:%d: the code block is not closed", path, block.Line)
	}
	return page
}
