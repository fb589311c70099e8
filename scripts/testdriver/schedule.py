"""Runs the steps of a tier: its phases in order, and the lanes of a phase concurrently."""
import dataclasses
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from .context import Context
from .progress import Progress

Step = Callable[[Context], object]


@dataclasses.dataclass(frozen=True)
class Lane:
    steps: str  # names, separated by blanks; they run in this order
    background: bool = False  # at idle priority, for steps without deadlines


Tier = list[list[Lane]]


def step_names(tier: Tier) -> list[str]:
    return [name for phase in tier for lane in phase for name in lane.steps.split()]


def without(tier: Tier, step: str) -> Tier:
    return [[Lane(" ".join(name for name in lane.steps.split() if name != step), lane.background)
             for lane in phase] for phase in tier]


def _run_lane(shared: Context, lane: Lane, find: Callable[[str], Step], progress: Progress) -> None:
    for name in lane.steps.split():
        report = shared.report.for_step()
        report.print(f"== {name}")
        started = time.monotonic()
        try:
            find(name)(dataclasses.replace(
                shared, report=report, already_passed=set(progress.steps.get(name, [])),
                prefix=("chrt", "--idle", "0") if lane.background else ()))
        except Exception:  # A bug in one step must fail the run.
            report.fail(name, traceback.format_exc())
        report.step_done(name, time.monotonic() - started)
        progress.step_done(name, [] if report.step.unexplained else report.step.passed,
                           report.step.failed)


def run(ctx: Context, tier: Tier, find: Callable[[str], Step], progress: Progress) -> None:
    progress.save()
    for phase in tier:
        with ThreadPoolExecutor(len(phase)) as pool:
            list(pool.map(lambda lane: _run_lane(ctx, lane, find, progress), phase))
