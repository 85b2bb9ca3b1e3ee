"""jobs_options.py: the environment variables that bench_jobs.py and bench_sharing.py have in common."""
import os
import sys
from typing import Callable, Iterable

import jobs_streams
from jobs_streams import Job, Stream
from report import ROOT

SIM = os.environ.get("VIOLIN_SIM") or os.path.join(ROOT, "build", "violin-sim")


def words_of(name: str, known: list[str]) -> list[str]:
    words = os.environ.get(name, "").replace(",", " ").split()
    if not set(words) <= set(known):
        sys.exit(f"{name} takes some of: {' '.join(known)}")
    return words


def whole_numbers(name: str, most: int) -> list[int]:
    words = os.environ.get(name, "").replace(",", " ").split()
    if not all(word.isdecimal() and int(word) <= most for word in words):
        sys.exit(f"{name} takes numbers from 0 to {most}")
    return [int(word) for word in words]


def read_trace(name: str, read: Callable[[str], list[Job]]) -> list[Job] | None:
    path = os.environ.get(name)
    try:
        return read(path) if path else None
    except (OSError, EOFError, ValueError) as error:
        sys.exit(f"{path}: {error}")


def working_days(log: list[Job] | None, usual: Iterable[int], seed: int) -> list[Stream]:
    """The streams that STREAMS names, or else the usual ones. Without a log they are made up."""
    numbers = whole_numbers("STREAMS", jobs_streams.STREAMS - 1) or list(usual)
    streams = [jobs_streams.made_up(seed, n) if log is None else jobs_streams.of_log(log, n) for n in numbers]
    if not any(jobs for stream in streams for jobs in stream):
        sys.exit(f"the log has no jobs on the days of the streams {numbers}")
    return [stream for stream in streams if any(stream)]
