"""The steps that check the source and the build without running the server."""
import json
import platform
import re
import shlex
import shutil
import time
from pathlib import Path

from . import lint as linters
from .context import CHORAD, RELEASE, TIDY, Context, console_option
from .files import ROOT, clang_tool, files_to_lint, project_files, recent_files

# The files in the root of tests/api that are not exempt from the linters. They depend on the
# exempt files, or serve them. Do not add to this list.
API_ROOT_FILES = {"aliases_test.go", "console_load_test.go", "peer_dns_test.go",
                  "peer_wildcard_test.go", "rolling_old_test.go"}


def _has_version_14(ctx: Context, name: str, tool: str) -> bool:
    if clang_tool(tool) == tool:
        ctx.report.skip(name, f"{tool}-14 is not available, and other versions "
                              "give different results")
    return clang_tool(tool) != tool


def _has_reference_linters(ctx: Context, name: str) -> bool:
    if platform.freedesktop_os_release().get("VERSION_CODENAME") != "bookworm":
        ctx.report.skip(name, "only the linters of Debian 12 give the expected results")
        return False
    return True


def _test_driver(ctx: Context, stem: str) -> None:
    ctx.check(f"selftest {stem}", [linters.PYTHON, "-B", ROOT / f"tests/driver/{stem}.py"],
              env={"PYTHONPATH": f"{ROOT}/scripts"})


def selftest(ctx: Context) -> None:
    """The step `lint` runs test_lint."""
    for file in sorted((ROOT / "tests/driver").glob("test_*.py")):
        if file.stem != "test_lint" and (file.stem != "test_go" or ctx.go("selftest test_go")):
            _test_driver(ctx, file.stem)


def version(ctx: Context) -> None:
    """Compares the server's version with the files that must repeat it, and with git."""
    if not ctx.server():
        return
    printed = ctx.run("version", [CHORAD, "--version"]).output
    fields = dict(re.findall(r"(?m)^(.*?): (.*)$", printed))
    copies = re.findall(r"(?m)^(?:version|appVersion): (.*)",
                        (ROOT / "packaging/helm/chorad/Chart.yaml").read_text())
    heading = re.findall(r"(?m)^## (?!Unreleased$)(.*)", (ROOT / "CHANGELOG.md").read_text())[0]
    dated = re.fullmatch(r"(\S+) - \d{4}-\d\d-\d\d", heading)
    copies.append(dated[1] if dated else f"{heading} without a date")
    head = ctx.run("version", ["git", "--git-dir=.git", "rev-parse", "HEAD"])
    if copies != [fields["chorad Version"]] * 3:
        ctx.report.fail("version", f"{printed}error: Chart.yaml and CHANGELOG.md have {copies}")
    elif head.status == 0 and not head.output.startswith(fields["Git SHA"] or "none"):
        ctx.report.fail("version", f"{printed}error: the commit is {head.output}")
    else:
        ctx.report.ok("version")


def figures(ctx: Context) -> None:
    ctx.check("figures", [linters.PYTHON, "-B", ROOT / "scripts/figures", "--check"])


def formatting(ctx: Context) -> None:
    if _has_version_14(ctx, "format", "clang-format"):
        ctx.check("format", ["clang-format-14", "--dry-run", "-Werror",
                             *(file for file in project_files() if file.endswith((".c", ".h")))])


def lint(ctx: Context) -> None:
    if not _has_reference_linters(ctx, "lint"):
        return
    _test_driver(ctx, "test_lint")
    recent = recent_files()
    chosen = [file for file in files_to_lint()
              if ctx.release or not file.endswith(".c") or {file, ".clang-tidy"} & {*recent}]
    for linter, function, files in linters.assign(ROOT, chosen):
        name = f"lint {linter}"
        if linter.startswith("go") and not ctx.go(name):
            continue
        if linter == "clang-tidy" and not (_has_version_14(ctx, name, linter)
                                           and ctx.build(RELEASE, "proto")):
            continue
        started = time.monotonic()
        found = function(linters.Job(files, ROOT, ctx.log(name), ctx.prefix))
        if found:
            ctx.report.fail(name, found)
        else:
            ctx.report.ok(f"{name}, {len(files)} files", time.monotonic() - started)


def dialect(ctx: Context) -> None:
    if _has_reference_linters(ctx, "dialect") and ctx.build(RELEASE, "proto"):
        ctx.check("dialect finds planted faults", [ROOT / "scripts/dialect", "--self-test"])
        ctx.check("dialect", [ROOT / "scripts/dialect", *([] if ctx.release else ["--recent"])])


def _sources() -> list[str]:
    return [file for file in project_files() if file.startswith("src/") and file.endswith(".c")]


def tidy(ctx: Context, files: list[str] | None = None) -> None:
    if _has_version_14(ctx, "tidy", "clang-tidy") and ctx.build(TIDY, "proto"):
        # One process per file: see lint.clang_tidy().
        ctx.check_each({f"tidy {file}": ["clang-tidy-14", "--quiet", "-p", TIDY.path, file]
                        for file in (_sources() if files is None else files)})


def tidy_changed(ctx: Context) -> None:
    """A changed header is checked through one file that includes it."""
    changed = recent_files()
    includes = {file: re.findall(r'#include "(.*)"', (ROOT / file).read_text())
                for file in _sources()}
    chosen = {file for file in includes if file in changed or ".clang-tidy" in changed}
    for header in (file for file in changed if re.fullmatch(r"(src|include)/.*\.h", file)):
        users = [file for file, names in includes.items()
                 if any(header.endswith(f"/{name}") if "/" in name
                        else Path(header) == Path(file).with_name(name) for name in names)]
        if not chosen.intersection(users):
            chosen.update(users[:1])
    tidy(ctx, sorted(chosen))


def _fresh_folder(ctx: Context, name: str) -> Path:
    folder = ctx.logs / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def _plant_include(ctx: Context) -> None:
    """Compiles a file of state/lease with a header of node, as the build would."""
    entries = json.loads((RELEASE.path / "compile_commands.json").read_text())
    command = shlex.split(next(entry["command"] for entry in entries
                               if entry["file"].startswith(f"{ROOT}/src/state/lease/")))
    command[command.index("-o") + 1] = str(_fresh_folder(ctx, "include") / "planted.o")
    ctx.check("layers: the unchanged file compiles", command, RELEASE.path)
    ctx.check_rejects("layers: an upward include fails the build",
                      ["env", "LC_ALL=C", *command, "-include", "chorad/node.h"],
                      "'chorad/node.h' file not found" if "clang" in command[0]
                      else "chorad/node.h: No such file", cwd=RELEASE.path)


def _plant_link(ctx: Context, module: str, later: str) -> None:
    """Configures a copy of the project in which a module links a later one."""
    copy = _fresh_folder(ctx, "link")
    for entry in ROOT.iterdir():
        if not entry.name.startswith(("build", ".", "CMakeLists.txt")):
            (copy / entry.name).symlink_to(entry)
    text = (ROOT / "CMakeLists.txt").read_text()
    (copy / "CMakeLists.txt").write_text(
        text.replace(f"chorad_module({module} ", f"chorad_module({module} {later} "))
    ctx.check_rejects(f"layers: configuration fails if {module} links {later}",
                      ["cmake", "-S", copy, "-B", copy / "build", "-G", "Ninja",
                       console_option()], f"module {module} links {later}")
    shutil.rmtree(copy)


def _plant_missing_link(ctx: Context) -> None:
    """Compares the build with a list in which query does not link mvcc."""
    planted = _fresh_folder(ctx, "list") / "CMakeLists.txt"
    planted.write_text("".join(
        line.replace(" mvcc", "") if line.startswith("chorad_module(query ") else line
        for line in (ROOT / "CMakeLists.txt").read_text().splitlines(keepends=True)))
    ctx.check_rejects("layers: an undeclared dependency is found",
                      [ROOT / "scripts/layers", RELEASE.path, planted],
                      "query calls mvcc_", "query sees chorad/mvcc.h")


def _plant_loops(ctx: Context) -> None:
    """Builds nine files that call each other in a circle, and two modules that do."""
    folder = _fresh_folder(ctx, "loops")
    calls = {f"ring{i}": f"ring{(i + 1) % 9}" for i in range(9)} | {"up": "down", "down": "up"}
    for caller, callee in calls.items():
        (folder / f"{caller}.c").write_text(
            f"void {callee}(void);\nvoid {caller}(void) {{ {callee}(); }}\n")
        ctx.run("plant loops", ["gcc", "-c", f"{caller}.c", "-o", f"{caller}.c.o"], folder)
        ctx.run("plant loops", ["ar", "rc", f"lib{caller.rstrip('012345678')}.a",
                                f"{caller}.c.o"], folder)
    ctx.check_rejects("layers: call loops are found", [ROOT / "scripts/loops", folder],
                      "ring: 9 files call each other", "modules call each other: down up")


def _check_api_root(ctx: Context) -> None:
    name = "layers: no new file in the root of tests/api"
    new = [file for file in files_to_lint() if Path(file).parent == Path("tests/api")
           and file.endswith(".go") and Path(file).name not in API_ROOT_FILES]
    if new:
        ctx.report.fail(name, f"error: move {', '.join(new)} into the package of a topic; "
                              "tests/api/README.md lists them")
    else:
        ctx.report.ok(name)


def layers(ctx: Context) -> None:
    _check_api_root(ctx)
    if not ctx.server():
        return
    ctx.check("layers hold", [ROOT / "scripts/layers", RELEASE.path])
    ctx.check("layers: no large call loops", [ROOT / "scripts/loops", RELEASE.path])
    _plant_include(ctx)
    _plant_link(ctx, "lease", "node")
    _plant_link(ctx, "server", "cli")
    _plant_missing_link(ctx)
    _plant_loops(ctx)
