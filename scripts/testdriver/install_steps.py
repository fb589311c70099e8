"""The steps that install chorad: the image, the tarball, systemd and other platforms."""
import shutil
from pathlib import Path

from . import ctest, gotest
from .context import RELEASE, Context
from .files import ROOT
from .go_steps import API, API_OPTIONS, ENV
from .gotest import Package
from .process import JOBS, Env
from .script_steps import docker_image, has_docker, run_checks

ARM64 = ROOT / "build/arm64"


def _run_package(ctx: Context, step: str, folder: str, env: Env = ENV) -> None:
    gotest.run_package(ctx, Package(step, API.folder / folder, env, API_OPTIONS))


def _package(ctx: Context, step: str, *options: str) -> Path | None:
    """Runs scripts/package, and returns the folder with its files.

    A test's result must not depend on the updates that Debian has published today.
    """
    folder = ROOT / "build/packages" / step
    shutil.rmtree(folder, ignore_errors=True)
    built = ctx.server() and ctx.prepare(f"{step} scripts/package", RELEASE.path,
                                         [ROOT / "scripts/package", "--allow-outdated", *options,
                                          folder])
    return folder if built else None


def containers(ctx: Context) -> None:
    if ctx.go("containers") and ctx.quick_tools() and docker_image(ctx, "containers", "test"):
        _run_package(ctx, "containers", "image")


def compose(ctx: Context) -> None:
    programs = ROOT / "tests/tools/compose"
    if (ctx.go("compose") and ctx.server() and ctx.tools() and docker_image(ctx, "compose", "test")
            and ctx.prepare("compose programs", programs, [programs])):
        _run_package(ctx, "compose", "compose")


def tarball(ctx: Context) -> None:
    if ctx.go("tarball") and has_docker(ctx, "tarball") and ctx.tools():
        if folder := _package(ctx, "tarball", "--only", "tarball"):
            _run_package(ctx, "tarball", "tarball",
                         {**ENV, "TARBALL": str(next(folder.glob("*.tar.gz")))})


def package(ctx: Context) -> None:
    if has_docker(ctx, "package") and (folder := _package(ctx, "package", "--only", "deb")):
        run_checks(ctx, "package", [ROOT / "tests/package/run", *folder.glob("*.deb")])


def systemd(ctx: Context) -> None:
    run_checks(ctx, "systemd", [ROOT / "tests/package/systemd"])
    if ctx.go("systemd cluster") and ctx.tools():
        run_checks(ctx, "systemd cluster", [ROOT / "tests/package/systemd-cluster"])


def arm64(ctx: Context) -> None:
    if not _package(ctx, "arm64", "--arch", "arm64"):
        return
    if ctx.check("arm64 build all", ["ninja", "-C", ARM64, "-j", str(JOBS), "--quiet"]):
        # The programs in tests/faults execute themselves, which qemu-user cannot do.
        ctest.run_tests(ctx, "arm64", ARM64, ["-E", "^faults[.]"], {"CHORAD_QEMU": "1"},
                        timeout_s=1800)
    if ctx.go("arm64") and ctx.quick_tools():
        _run_package(ctx, "arm64 cluster", "arm64")


def platform(ctx: Context, suite: str, compiler: str) -> None:
    run_checks(ctx, f"{suite}-{compiler}", [ROOT / "tests/docker/platform", suite, compiler])
