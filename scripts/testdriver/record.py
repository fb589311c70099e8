"""Records the commit on which each step of the release tier has passed, and its time."""
import os
import re
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from .files import clean_commit

# With one of these variables, a step can check less than the release tier does.
NARROWING = ("SIM_COUNT", "FUZZ_SECONDS", "CHORAD_SEEDS", "CHORAD_CONSOLE", "MANUAL_SECTION")


@dataclass(frozen=True)
class Pass:
    commit: str
    seconds: int


def _read(path: Path) -> dict[str, Pass]:
    passes = {}
    lines = path.read_text("utf-8-sig", "replace").splitlines() if path.exists() else []
    for number, line in enumerate(lines, 1):
        if match := re.fullmatch(r"(\S+)\s+([0-9a-f]{8})\s+([0-9]+) s", line.strip()):
            passes[match[1]] = Pass(match[2], int(match[3]))
        elif line.strip():
            raise ValueError(f"line {number} of {path} is not of the form 'STEP COMMIT SECONDS s'; "
                             "delete that line to run its step again")
    return passes


class Record:
    """A text file with one line for each step that has passed.

    The file can be copied into another clone, which then continues the tier. `commit` is the
    commit on which the run began, or None if files differed from it.
    """

    def __init__(self, path: Path, root: Path, commit: str | None) -> None:
        self._path = path
        self._root = root
        self._commit = commit
        self._passes = _read(path)
        self._obstacle = self._find_obstacle()
        self._lock = threading.Lock()

    def current(self) -> list[str]:
        """The steps that have passed on the run's commit."""
        return [step for step, last in self._passes.items() if last.commit == self._commit]

    def obstacle(self) -> str | None:
        """Why no step can be recorded. It lasts, because later steps reuse this run's builds."""
        # Lanes call this concurrently, so a search that finds nothing must not assign.
        if not self._obstacle and (found := self._find_obstacle()):
            self._obstacle = found
        return self._obstacle

    def _find_obstacle(self) -> str | None:
        if self._commit is None or self._commit != clean_commit(self._root):
            return "the run did not have one commit without changes"
        narrowing = [name for name in NARROWING if os.environ.get(name)]
        return f"${narrowing[0]} is set" if narrowing else None

    def step_passed(self, step: str, seconds: float) -> None:
        assert self._commit is not None
        with self._lock:
            self._passes[step] = Pass(self._commit, round(seconds))
            self._save()

    def step_failed(self, step: str) -> None:
        """A failure in a checkout with changes says nothing about any commit."""
        with self._lock:
            if clean_commit(self._root) and self._passes.pop(step, None):
                self._save()

    def _line(self, step: str) -> str:
        last = self._passes[step]
        return f"{step:20} {last.commit} {last.seconds:6} s"

    def _save(self) -> None:
        self._path.parent.mkdir(parents=True, exist_ok=True)
        new = self._path.with_suffix(".new")
        new.write_text("".join(f"{self._line(step)}\n" for step in self._passes))
        new.replace(self._path)

    def summary(self, steps: Sequence[str]) -> list[str]:
        """The lines of these steps, and what is left to do."""
        passed, current = [step for step in steps if step in self._passes], self.current()
        elsewhere = "on another commit" if self._commit else "without this checkout's changes"
        open_steps = {f"passed only {elsewhere}": [s for s in passed if s not in current],
                      "not passed": [s for s in steps if s not in passed]}
        left = [f"{title}: {' '.join(names)}" for title, names in open_steps.items() if names]
        return [f"\nThe release tier, from {self._path}:", *map(self._line, passed),
                *(left or [f"every step has passed on {self._commit}"])]
