"""A Go test that panics, exits, is missing or fails once must fail the run."""
import unittest

from support import DriverTest
from testdriver import go_steps, gotest, lint

SOURCE = """package stub

import (
	"os"
	"syscall"
	"testing"
)

func first(name string) bool { return os.Mkdir(name, 0o700) == nil }

func TestParallel(t *testing.T) { t.Parallel() }
func TestPasses(t *testing.T)   {}
func TestPanicsOnce(t *testing.T) {
	if first("panic") {
		panic("too slow")
	}
}
func TestPanicsElsewhere(t *testing.T) { go panic("planted"); select {} }
func TestExits(t *testing.T)           { syscall.Exit(0) }
func TestFails(t *testing.T)           { t.Error("wrong value") }
func TestSkips(t *testing.T)           { t.Skip("no tool") }
func TestSlowOnce(t *testing.T) {
	t.Run("timed", func(t *testing.T) {
		if first("slow") {
			t.Error("too slow")
		}
	})
}
func TestSubtestSkips(t *testing.T) { t.Run("a", TestSkips) }
func TestRelease(t *testing.T)      { t.Run("a", func(t *testing.T) { t.Skip("release tier") }) }
func TestLast(t *testing.T) {}
"""


class Go(DriverTest):
    def setUp(self):
        super().setUp()
        self.write("go.mod", "module stub\n\ngo 1.22\n")
        self.write("stub_test.go", SOURCE)
        self.package = gotest.Package("stub", self.root)

    def run_go(self, *tests, **options):
        return self.drive(lambda ctx: gotest.run_tests(ctx, self.package, go_steps.select(
            ctx, self.package, [f"{test}$" for test in tests])), **options)

    def test_panic_hides_no_later_test(self):
        status = self.run_go("TestParallel", "TestPanicsOnce", "TestPanicsElsewhere", "TestExits",
                             "TestFails", "TestLast")
        self.expect(status, passed=["TestParallel", "TestLast"],
                    failed=["TestPanicsOnce", "TestPanicsElsewhere", "TestExits", "TestFails"])

    def test_several_packages(self):
        source = 'package other\n\nimport "testing"\n\nfunc %s(t *testing.T) { t.Fail() }\n'
        self.package = gotest.Package("stub", self.root, paths=[".", "./other"])
        self.write("other/other_test.go", source % "TestOther")
        self.expect(self.run_go("TestPasses", "TestOther"), passed=["TestPasses"],
                    failed=["TestOther"])
        # The result of one test could otherwise hide that of the other.
        self.write("other/other_test.go", source % "TestPasses")
        self.expect(self.run_go("TestLast"), passed=["TestLast"], failed=["list"])

    def test_missing_test(self):
        self.expect(self.run_go("TestPasses", "TestGone"), passed=["TestPasses"],
                    failed=["TestGone$"])
        status = self.drive(lambda ctx: gotest.run_tests(ctx, self.package,
                                                         ["TestPasses", "TestGone"]))
        self.expect(status, passed=["TestPasses"], failed=["TestGone"])

    def test_compile_error(self):
        self.write("broken_test.go", "package stub\n\nvar x int = nil\n")
        self.expect(self.run_go("TestPasses"), failed=["list"])

    def test_exit_status_after_passing_tests(self):
        self.write("main_test.go", 'package stub\n\nimport ("os"; "testing"; "flag")\n\n'
                   'func TestMain(m *testing.M) {\n\tm.Run()\n'
                   '\tif flag.Lookup("test.list").Value.String() == "" { os.Exit(1) }\n}\n')
        self.expect(self.run_go("TestPasses"), passed=["TestPasses"], failed=["exit"])

    def test_failures_run_again_only_on_request(self):
        self.expect(self.run_go("TestPasses", "TestSlowOnce"), ["TestPasses"], ["TestSlowOnce"])
        self.expect(self.run_go("TestPasses", "TestSlowOnce", only_failed=True), ["TestSlowOnce"])

    def test_skipped_subtests(self):
        self.expect(self.run_go("TestSubtestSkips", "TestRelease", strict=True),
                    ["TestRelease"], ["TestSubtestSkips/a"])
        self.assertIn("not run: stub TestRelease/a: release tier", self.out.getvalue())
        self.expect(self.run_go("TestRelease", strict=True, release=True), [], ["TestRelease/a"])

    def test_skip_fails_under_ci(self):
        self.expect(self.run_go("TestPasses", "TestSkips", strict=True), passed=["TestPasses"],
                    failed=["TestSkips"])
        self.assertIn("no tool", self.out.getvalue())

    def test_linters(self):
        fault = 'package stub\n\nimport "fmt"\n\nfunc %s() { fmt.Printf("%%d", "text") }\n'
        self.write("old.go", fault % "old")
        self.write("bad.go", fault % "bad" + "var  x = 1\n")
        self.write("good.go", "package stub\n")
        for linter in (lint.gofmt, lint.go_vet):
            log = self.root.parent / "log"
            self.assertEqual(linter(lint.Job(["good.go"], self.root, log)), "")
            self.assertIn("bad.go", linter(lint.Job(["bad.go", "good.go"], self.root, log)))


unittest.main()
