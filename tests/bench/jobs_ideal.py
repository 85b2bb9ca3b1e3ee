"""jobs_ideal.py: a central scheduler that preempts and migrates jobs in no time, and has ample memory.

It has the users' estimates, and Violin's rank without its ageing. It is greedy, so it shows what is in reach, and
proves no bound."""
from collections.abc import Sequence

from jobs_cases import HOST_CPUS, HOSTS, Case, asked_for, nodes_of
from jobs_streams import SITES, Job

LEAST_LEFT_S, ABSOLUTE_S = 30, 3600  # as in policy/turns/rank.c


def rank(cpus: int, asked: float, used: float) -> float:
    left = max(LEAST_LEFT_S, asked - used if used < asked else used)
    return cpus * left / (1 / max(asked, used) + 1 / ABSOLUTE_S)


def those_that_fit(ranked: list[int], cpus: list[int]) -> list[int]:
    """Each job takes the fullest site that has its CPUs."""
    free, running = [HOSTS * HOST_CPUS] * SITES, []
    for n in ranked:
        if enough := [its for its in free if its >= cpus[n]]:
            free[free.index(min(enough))] -= cpus[n]
            running.append(n)
    return running


def seconds_taken(case: Case, jobs: Sequence[Job]) -> list[float]:
    """Returns each job's time from its order to its end."""
    cpus = [nodes_of(case, job.cpus) * case.vcpus for job in jobs]
    asked = [asked_for(case, n, job) for n, job in enumerate(jobs)]
    used, taken, now = [0] * len(jobs), [0.0] * len(jobs), 0
    coming = sorted(range(len(jobs)), key=lambda n: -jobs[n].start)
    present: list[int] = []

    while coming or present:
        while coming and jobs[coming[-1]].start <= now:
            present.append(coming.pop())
        present.sort(key=lambda n: rank(cpus[n], asked[n], used[n]))
        running = those_that_fit(present, cpus)

        step = min([jobs[n].seconds - used[n] for n in running] + [jobs[n].start - now for n in coming[-1:]])
        now += step
        for n in running:
            used[n] += step
            if used[n] >= jobs[n].seconds:
                taken[n] = now - jobs[n].start
                present.remove(n)
    return taken
