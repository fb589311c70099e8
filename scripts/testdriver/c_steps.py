"""The steps that run C test programs: unit tests, the simulation and the fuzzers."""
import os
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import ctest
from .context import ASAN, COVERAGE, FUZZ, RELEASE, TSAN, UNIT, Context
from .files import ROOT
from .process import JOBS

ASAN_ENV = {
    "ASAN_OPTIONS": "detect_leaks=1:abort_on_error=0",
    "LSAN_OPTIONS": f"suppressions={ROOT}/tests/lsan.supp:print_suppressions=0",
    "UBSAN_OPTIONS": "print_stacktrace=1",
}
TSAN_OPTIONS = f"ignore_noninstrumented_modules=1 suppressions={ROOT}/tests/tsan.supp"
SIM = RELEASE.path / "tests/sim/chorad_sim"
# The simulation must find each planted fault within this many seeds.
PLANT_SEEDS = 2000
SANITIZED_SEEDS = 200
# This many seeds must reach every mark.
MARK_SEEDS = 2000


def require_registered(ctx: Context, sources: Path, registered: Sequence[str]) -> None:
    """Fails for each test_*.c below sources that CTest would not run."""
    for source in sorted(sources.rglob("test_*.c")):
        if f"unit.{source.stem}" not in registered:
            ctx.report.fail(f"unit unit.{source.stem}",
                            f"error: {source} is not registered with CTest")


def unit(ctx: Context) -> None:
    if not ctx.build(UNIT):
        return
    registered = ctest.list_tests(ctx, "unit", UNIT.path)
    require_registered(ctx, ROOT / "tests/unit", registered)
    if "raft.scenarios" not in registered:
        ctx.report.skip("unit raft.scenarios",
                        "the Go module go.etcd.io/raft/v3 could not be downloaded")
    ctest.run_tests(ctx, "unit", UNIT.path)


def unit_named(ctx: Context, pattern: str) -> None:
    if ctx.build(UNIT):
        ctest.run_tests(ctx, "unit", UNIT.path, ["-R", pattern])


def sanitized(ctx: Context) -> None:
    ctx.build(ASAN)
    ctx.build(TSAN)


def asan(ctx: Context, select: Sequence[str] = (), timeout_s: int = 300) -> None:
    if ctx.build(ASAN):
        ctest.run_tests(ctx, "asan", ASAN.path, select, ASAN_ENV, timeout_s)


def tsan(ctx: Context, select: Sequence[str] = (), timeout_s: int = 300) -> None:
    if ctx.build(TSAN):
        ctest.run_tests(ctx, "tsan", TSAN.path, select,
                        {"TSAN_OPTIONS": f"{TSAN_OPTIONS} halt_on_error=1"}, timeout_s)


def patient(ctx: Context) -> None:
    """At idle priority these may wait long for a CPU, hence the long timeout."""
    asan(ctx, ["-L", "patient"], 1800)
    tsan(ctx, ["-L", "patient"], 1800)


def coverage(ctx: Context) -> None:
    if not ctx.build(COVERAGE):
        return
    for counters in COVERAGE.path.rglob("*.gcda"):
        counters.unlink()
    ctest.run_tests(ctx, "coverage", COVERAGE.path)
    if ctx.check("coverage table", [ROOT / "scripts/coverage", COVERAGE.path]):
        ctx.report.print(ctx.log("coverage table").read_text())


def seeds(ctx: Context, count: int | None = None) -> None:
    count = count or int(os.environ.get("SIM_COUNT", MARK_SEEDS))
    marks = ["--marks"] if count >= MARK_SEEDS else []
    if ctx.build(RELEASE, "chorad_sim"):
        ctx.check(f"sim {count} seeds", [SIM, "--count", str(count), *marks])


def sanitized_seeds(ctx: Context) -> None:
    """A simulated crash frees nothing, so leaks are not checked."""
    if ctx.build(ASAN, "chorad_sim"):
        ctx.check(f"sim {SANITIZED_SEEDS} seeds under ASan and UBSan",
                  [ASAN.path / "tests/sim/chorad_sim", "--count", str(SANITIZED_SEEDS)],
                  env={**ASAN_ENV, "ASAN_OPTIONS": "detect_leaks=0"})


def sim(ctx: Context) -> None:
    if not ctx.build(RELEASE, "chorad_sim"):
        return
    seeds(ctx)
    ctx.check("sim is deterministic", [SIM, "--count", "20", "--twice"])
    listed = ctx.run("sim plants", [SIM, "--plants"])
    plants = [line.split()[0] for line in listed.output.splitlines() if line.strip()]
    if listed.status != 0 or not plants:
        ctx.report.fail("sim plants", f"{listed.output}error: cannot list the planted faults")
        return
    for plant in plants:
        ctx.check(f"sim finds {plant}",
                  [SIM, "--plant", plant, "--until-found", "--count", str(PLANT_SEEDS)])


def _fuzz_one(ctx: Context, target: str) -> None:
    # libFuzzer writes new inputs to the first corpus only.
    found, committed = FUZZ.path / "corpus" / target, ROOT / "tests/fuzz/corpus" / target
    found.mkdir(parents=True, exist_ok=True)
    ctx.check(f"fuzz {target.removeprefix('fuzz_')}", [
        FUZZ.path / "tests" / target, f"-max_total_time={os.environ.get('FUZZ_SECONDS', 5)}",
        "-rss_limit_mb=2048", f"-artifact_prefix={FUZZ.path}/", found,
        *([committed] if committed.is_dir() else [])])


def fuzz(ctx: Context) -> None:
    if not ctx.build(FUZZ, "fuzzers"):
        return
    targets = sorted(source.stem for source in (ROOT / "tests/fuzz").glob("fuzz_*.c"))
    with ThreadPoolExecutor(JOBS) as pool:
        list(pool.map(lambda target: _fuzz_one(ctx, target), targets))
