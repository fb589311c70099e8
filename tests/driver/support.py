"""Runs the driver's steps against small projects in a temporary folder."""
import io
import tempfile
import unittest
from pathlib import Path

from testdriver import plan
from testdriver.context import Context
from testdriver.policy import Policy
from testdriver.report import Report


class DriverTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name) / "stub"
        self.root.mkdir()

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def drive(self, step, timing=None, strict=False, skips=()):
        """Runs a step as scripts/test does, and returns the exit status."""
        self.out = io.StringIO()
        self.report = Report(Policy(timing or {}, set(skips)), strict, self.out)
        plan.run(Context(self.report, self.root.parent / "logs"), ("stub", step))
        return self.report.finish()

    def expect(self, status, passed=(), failed=(), retried=()):
        def names(results):
            return sorted(name.removeprefix("stub ") for name in results)
        self.assertEqual(
            (status, names(self.report.passed), names(dict(self.report.failed)),
             names(dict(self.report.retried))),
            (1 if failed else 0, sorted(passed), sorted(failed), sorted(retried)),
            self.out.getvalue())
