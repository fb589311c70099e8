package access

import "testing"

func TestPatternThatMatchesNoKeyIsExplained(t *testing.T) {
	t.Parallel()
	p := startPlain(t)
	p.root("put /app/key 1", "del /app/key")
	const warning = `Warning: the prefix '/app/\*' is taken literally`
	p.chorad("undo", "--prefix", "/app/*", "--to-revision", "2", "--yes").Expect(t, 0, warning)
	p.chorad("history", "--prefix", "/app/*").Expect(t, 0, warning)
}
