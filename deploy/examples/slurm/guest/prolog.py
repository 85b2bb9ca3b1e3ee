#!/usr/bin/python3 -IS
"""Slurm's PrologSlurmctld. It ends when service.py says that the job has its turn, and outlasts that one's restarts."""
import os
import signal
import socket
import time


def has_turn(job: str) -> bool:
    with socket.socket(socket.AF_UNIX) as service:
        try:
            service.connect("/run/violin-slurm/prolog")
            service.sendall(job.encode())
            return bool(service.recv(1))
        except OSError:
            return False


if __name__ == "__main__":
    # At a shutdown, systemd signals the prologs too, and Slurm would launch the job of one that dies of a signal.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    while not has_turn(os.environ["SLURM_JOB_ID"]):
        time.sleep(1)
