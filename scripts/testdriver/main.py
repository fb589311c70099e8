"""usage: scripts/test              the quick run: lint, unit tests, simulation, real clients
       scripts/test --extended   the rest: sanitizers, fuzzing, faults, browser, containers
       scripts/test --quick --extended
                                 both, with one summary
       scripts/test --fast       format, build, dialect, layers, unit and 200 seeds
       scripts/test STEP...      these steps, one after the other
       scripts/test unit NAME    the unit tests whose names contain NAME

A failing test fails the run. Only the time checks in tests/timing-dependent.txt get a
second attempt. If $CI is set, a skip fails too, unless it is in tests/allowed-skips.txt.
Logs are in build/test-logs. Exit status: 0 passed, 1 failed.

Steps:"""
import os
import signal
import sys
from collections.abc import Callable
from functools import partial

from . import c_steps, plan, process
from .context import Context
from .policy import Policy
from .report import Report

RUNS = {"--fast": plan.fast, "--quick": plan.quick, "--extended": plan.extended}


def parse(args: list[str]) -> list[Callable[[Context], None]]:
    def alone(step: str | plan.NamedStep) -> Callable[[Context], None]:
        return lambda ctx: plan.run(ctx, step)

    if len(args) == 2 and args[0] == "unit" and args[1] not in {*plan.STEPS, *RUNS}:
        return [alone(("unit", partial(c_steps.unit_named, pattern=args[1])))]
    for arg in args:
        if arg not in RUNS and arg not in plan.STEPS:
            sys.exit(f"error: unknown step or option: {arg} (try --help)")
    return [RUNS.get(arg) or alone(arg) for arg in args or ["--quick"]]


def _interrupt(number: int, _frame: object) -> None:
    process.terminate_descendants()
    os.write(2, b"\ninterrupted\n")
    os._exit(128 + number)  # At once, before a thread starts its next command.


def main(args: list[str]) -> int:
    if {"-h", "--help"} & set(args):
        print(__doc__, *(f"  {name:13} {text}" for name, (_, text) in plan.STEPS.items()),
              sep="\n")
        return 0
    actions = parse(args)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN or number == signal.SIGINT:
            signal.signal(number, _interrupt)
    strict = os.environ.get("CI", "").lower() not in ("", "0", "false")
    ctx = Context(Report(Policy.load(), strict, sys.stdout))
    for action in actions:
        action(ctx)
    return ctx.report.finish()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
