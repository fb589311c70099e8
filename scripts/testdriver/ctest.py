"""Runs CTest and compares its JUnit results with its list of tests."""
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from .context import Context
from .process import JOBS, Env


@dataclass(frozen=True)
class Result:
    passed: bool
    seconds: float
    output: str


def pattern(names: Sequence[str]) -> str:
    """A regular expression that matches exactly these tests."""
    return f"^({'|'.join(map(re.escape, names))})$"


def named(names: Sequence[str]) -> list[str]:
    """The options that select exactly these tests."""
    return ["-R", pattern(names)]


def list_tests(ctx: Context, suite: str, build: Path,
               select: Sequence[str] = ()) -> list[str]:
    """The registered tests. Reports a failure if there are none."""
    done = ctx.run(f"{suite} list", ["ctest", "--show-only=json-v1", *select], build)
    try:
        # Warnings about missing programs come before the JSON.
        document, _ = json.JSONDecoder().raw_decode(done.output, done.output.index("{\n"))
        names = [str(test["name"]) for test in document["tests"]]
    except (ValueError, KeyError):
        names = []
    if not names:
        ctx.report.fail(f"{suite} list", f"{done.output}error: no test matches {list(select)}")
    return names


def _results(junit: Path) -> dict[str, Result]:
    try:
        cases = ElementTree.fromstring(junit.read_text(errors="replace")).iter("testcase")
    except (OSError, ElementTree.ParseError):
        return {}
    # The status is "run" only for exit status 0; otherwise "fail", "notrun" or "disabled".
    return {case.get("name", ""): Result(case.get("status") == "run",
                                         float(case.get("time", "0")),
                                         case.findtext("system-out", ""))
            for case in cases}


def _run(ctx: Context, log: str, build: Path, names: list[str], options: Sequence[str],
         env: Env | None) -> dict[str, Result]:
    """A result for each name, also for those that CTest did not report."""
    junit = ctx.log(log).with_suffix(".xml")
    junit.unlink(missing_ok=True)
    done = ctx.run(log, ["ctest", "--no-tests=error", "--output-junit", junit,
                         "--test-output-size-failed", "4000000",
                         "--test-output-size-passed", "4000000", *options], build, env)
    found = _results(junit)
    results = {}
    for name in names:
        result = found.get(name, Result(False, 0, "error: CTest reported no result\n"))
        if result.passed and (len(re.findall(r"Running \d+ test\(s\)", result.output))
                              > len(re.findall(r"\d+ test\(s\) run", result.output))):
            result = Result(False, result.seconds,
                            f"{result.output}error: the program exited before its last case\n")
        elif not result.passed:
            # Only CTest's own output names the signal or the timeout.
            how = re.findall(rf"(?m)^.*Test +#\d+: {re.escape(name)} .*$", done.output)
            result = Result(False, result.seconds, result.output + "".join(
                f"\nerror: {' '.join(line.split()[3:])}\n" for line in how))
        results[name] = result
    if done.status != 0 and all(result.passed for result in results.values()):
        ctx.report.fail_process(f"{log} ctest", f"{done.output}exit status {done.status}")
    return results


def run_tests(ctx: Context, suite: str, build: Path, select: Sequence[str] = (),
              env: Env | None = None, timeout_s: int = 900, jobs: int = 2 * JOBS) -> None:
    """Counts each test program that the CTest options in select choose."""
    names = [name for name in list_tests(ctx, suite, build, select)
             if f"{suite} {name}" not in ctx.already_passed]
    if not names:
        return
    options = ["--timeout", str(timeout_s), "-j", str(jobs), *named(names)]
    for name, result in _run(ctx, suite, build, names, options, env).items():
        label = f"{suite} {name}"
        if result.passed:
            for case in sorted(set(re.findall(r"(?m)^\[  SKIPPED \] (\S+)$", result.output))):
                ctx.report.skip(f"{label}/{case}", "the test called skip()")
            ctx.report.ok_unless_part_failed(label, result.seconds)
        else:
            ctx.log(label).write_text(result.output)
            ctx.report.fail(label, result.output, result.seconds)
