"""Reads the two committed lists of exceptions: retries and skips."""
import re
from dataclasses import dataclass
from pathlib import Path

from .files import ROOT, read_list

TIMING = "tests/timing-dependent.txt"
SKIPS = "tests/allowed-skips.txt"

# Load on the machine does not explain any of these.
CRASH = re.compile(r"Sanitizer|runtime error:|Test failed with exception|^panic: |"
                   r"signal: (segmentation|aborted|bus error|floating|illegal)", re.M)


def _table(path: Path, columns: int) -> list[list[str]]:
    rows = [[cell.strip() for cell in line.split("|")] for line in read_list(path)]
    for row in rows:
        if len(row) != columns or not all(row):
            raise ValueError(f"{path}: expected {columns} fields separated by '|': {row}")
    return rows


@dataclass(frozen=True)
class Policy:
    timing: dict[str, str]  # test case: the message of its time check
    skips: set[str]

    @staticmethod
    def load() -> "Policy":
        return Policy({row[0]: row[1] for row in _table(ROOT / TIMING, 3)},
                      {row[0] for row in _table(ROOT / SKIPS, 2)})

    def may_retry(self, suite: str, failed: dict[str, str], output: str) -> bool:
        """Whether each failed case (name: output) failed its listed time check."""
        def listed(case: str) -> bool:
            message = self.timing.get(f"{suite} {case}")
            return message is not None and message in failed[case]
        return bool(failed) and all(map(listed, failed)) and not CRASH.search(output)
