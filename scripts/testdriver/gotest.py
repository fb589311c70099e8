"""Runs a Go test package and compares the events of `go test -json` with its tests."""
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from .context import Context
from .process import Env

# The message of harness.ReleaseOnly.
RELEASE_ONLY = "release tier"


@dataclass(frozen=True)
class Package:
    suite: str  # the name in the report
    folder: Path
    env: Env = field(default_factory=dict)
    options: Sequence[str] = ()  # for `go test`
    paths: Sequence[str] = (".",)  # the Go packages that one `go test` runs, from the folder


@dataclass
class Case:
    """A test or subtest. The state is the last action: run, pause, pass, fail or skip."""
    state: str = ""
    seconds: float = 0
    output: str = ""


@dataclass
class Run:
    status: int
    cases: dict[str, Case]
    output: str  # what belongs to no test: build errors, some panics

    def family(self, test: str) -> dict[str, Case]:
        return {name: case for name, case in self.cases.items()
                if f"{name}/".startswith(f"{test}/")}

    def failure(self, test: str) -> str:
        """The output of a test and of those of its subtests that did not pass."""
        return "".join(case.output for case in self.family(test).values()
                       if case.state not in ("pass", "skip"))


def parse(status: int, text: str) -> Run:
    run = Run(status, {}, "")
    for line in text.split("\n"):
        try:
            event = json.loads(line)
            action = event["Action"]
        except (ValueError, TypeError, KeyError):
            run.output += f"{line}\n" if line else ""
            continue
        if "Test" not in event:
            run.output += event.get("Output", "")
            continue
        case = run.cases.setdefault(event["Test"], Case())
        if action == "output" and not event["Output"].startswith("=== "):
            case.output += event["Output"]
        elif action in ("run", "cont", "pause", "pass", "fail", "skip"):
            case.state = "run" if action == "cont" else action
            case.seconds = event.get("Elapsed", 0)
            # If a test ends the process with status 0, Go invents a pass event for it.
            if action == "pass" and f"--- PASS: {event['Test']} " not in case.output:
                case.state = "run"
    return run


def list_tests(ctx: Context, package: Package) -> list[str]:
    """The package's top-level tests. Reports a failure if there are none."""
    name = f"{package.suite} list"
    done = ctx.run(name, ["go", "test", "-vet=off", "-list", ".", *package.paths],
                   package.folder, package.env)
    tests = re.findall(r"(?m)^(?:Test|Fuzz|Example)\w*$", done.output)
    if done.status != 0 or not tests:
        ctx.report.fail(name, f"{done.output}error: cannot list the tests")
        return []
    if repeated := sorted({test for test in tests if tests.count(test) > 1}):
        ctx.report.fail(name, f"error: several packages have {repeated}; rename these tests")
    return tests


def _run(ctx: Context, package: Package, log: str, tests: Sequence[str]) -> Run:
    done = ctx.run(log, ["go", "test", "-vet=off", "-json", "-count=1",
                         "-run", f"^({'|'.join(tests)})$", *package.paths, *package.options,
                         *(["-timeout", "3h"] if ctx.release else [])],
                   package.folder, package.env)
    run = parse(done.status, done.output)
    states = [run.cases.get(test, Case()).state for test in tests]
    if run.status != 0 and all(state in ("pass", "skip") for state in states):
        ctx.report.fail_process(f"{log} exit", f"{run.output}error: exit status {run.status}")
    return run


def _count(ctx: Context, package: Package, test: str, run: Run) -> None:
    name, case = f"{package.suite} {test}", run.cases.get(test, Case())
    for path, skipped in run.family(test).items():
        if skipped.state == "skip":
            reason = ["no reason given", *re.findall(r"\.go:\d+: (.*)", skipped.output)][-1]
            ctx.report.skip(f"{package.suite} {path}", reason,
                            allowed=reason == RELEASE_ONLY and not ctx.release)
    if case.state == "pass":
        ctx.report.ok_unless_part_failed(name, case.seconds)
    elif case.state != "skip":
        output = run.failure(test)
        if case.state != "fail":
            output += f"{run.output}error: the test process ended without a result for it\n"
        ctx.log(name).write_text(output)
        ctx.report.fail(name, output, case.seconds)


def run_tests(ctx: Context, package: Package, tests: Sequence[str]) -> None:
    """Counts each of the tests. One that has no result, or does not exist, fails.

    A panic ends the test process. The tests that had not started then run in a new one.
    """
    tests = [test for test in tests if f"{package.suite} {test}" not in ctx.already_passed]
    attempt = 0
    while tests:
        attempt += 1
        run = _run(ctx, package, package.suite + (f" {attempt}" if attempt > 1 else ""), tests)
        waiting = [test for test in tests if run.cases.get(test, Case()).state in ("", "pause")]
        if len(waiting) == len(tests):
            waiting = []
        for test in tests:
            if test not in waiting:
                _count(ctx, package, test, run)
        if waiting and not any(case.state in ("fail", "run") for case in run.cases.values()):
            # No test explains the early end, so a new process must not hide it.
            for test in waiting:
                _count(ctx, package, test, run)
            return
        tests = waiting


def run_package(ctx: Context, package: Package, without: Sequence[str] = ()) -> None:
    run_tests(ctx, package, [test for test in list_tests(ctx, package) if test not in without])
