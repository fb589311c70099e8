"""Skips, empty runs, driver errors and suites that end early must not pass."""
import os
import unittest
from unittest import mock

from support import DriverTest
from testdriver import plan, schedule, script_steps
from testdriver.progress import Progress


class Counting(DriverTest):
    def run_script(self, script, **options):
        def step(ctx):
            done = ctx.run("stub", ["sh", "-c", script])
            script_steps.count(ctx, "stub", done, script_steps.ok_lines(done.output))
        return self.drive(step, **options)

    def test_script_results(self):
        self.expect(self.run_script("echo ok a"), passed=["a"])
        self.expect(self.run_script("echo not ok a; echo ok a"), ["a (again)"], ["a"])
        self.expect(self.run_script("echo ok a; kill -KILL $$"), ["a"], ["stub"])
        self.expect(self.run_script("true"), failed=["stub"])

    def test_skips(self):
        script = "echo ok a; echo skip no daemon; exit 3"
        self.expect(self.run_script(script), passed=["a"])
        self.assertIn("not run: stub: no daemon", self.out.getvalue())
        self.expect(self.run_script(script, strict=True, skips=["stub"]), passed=["a"])
        self.expect(self.run_script(script, strict=True), ["a"], ["stub"])

    def test_missing_go_fails_under_ci(self):
        with mock.patch.dict(os.environ, CHORAD_NO_GO="1"):
            self.expect(self.drive(lambda ctx: ctx.go("api"), strict=True), failed=["api"])

    def test_run_without_tests(self):
        self.assertEqual(self.drive(lambda ctx: None), 1)

    def test_error_in_a_step(self):
        self.expect(self.drive(lambda ctx: ctx.report.ok("a") or 1 / 0), ["a"], ["stub"])

    def test_summary_has_the_first_failed_subtest(self):
        output = ("a_test.go:1: the cause\n--- FAIL: T/a\n"
                  + "a_test.go:2: an effect\n" * 9 + "--- FAIL: T/b\n")
        self.drive(lambda ctx: ctx.report.fail("T", output))
        self.assertIn("the cause", self.out.getvalue().split("failed: T")[1])

    def test_missing_command(self):
        self.expect(self.drive(lambda ctx: ctx.check("a", [self.root / "none"])), failed=["a"])

    def test_last_lines_say_that_no_client_ran(self):
        with mock.patch.dict(os.environ, CHORAD_NO_GO="1"):
            self.drive(lambda ctx: ctx.go("api"))
        self.assertIn("real clients did NOT run", self.out.getvalue().splitlines()[-3])

    def test_failed_build_repeats_every_step_that_needs_it(self):
        def needs_build(name):
            return lambda ctx: (ctx.prepare("build", self.root, ["ls", self.root / "fix"])
                                and ctx.report.ok(name))
        steps = needs_build("a"), needs_build("b"), lambda ctx: ctx.report.ok("c")
        self.expect(self.drive(*steps), ["c"], ["build"])
        self.write("fix", "")
        self.expect(self.drive(*steps, only_failed=True), ["build", "a", "b"])

    def test_failed_process_repeats_its_tests(self):
        def step(ctx):
            if "a" not in ctx.already_passed:
                ctx.report.ok("a")
                ctx.report.fail_process("exit", "exit status 1")
        self.drive(step)
        self.expect(self.drive(step, only_failed=True), ["a"], ["exit"])

    def test_failed_keeps_the_variables(self):
        with mock.patch.dict(os.environ, SIM_COUNT="7"):
            Progress(self.root / "progress", []).save()
        with mock.patch.dict(os.environ, clear=True):
            self.assertEqual(Progress.load(self.root / "progress").env["SIM_COUNT"], "7")

    def test_every_step_is_in_a_tier(self):
        only_when_named = {"sim", "plants-share", "patient", "image", "console-long", "limits",
                           "coverage"}
        in_tiers = schedule.step_names(plan.QUICK + plan.EXTENDED + plan.RELEASE)
        self.assertEqual({*in_tiers, *only_when_named}, set(plan.STEPS))


unittest.main()
