"""Real peers in network namespaces, as virtual_lab.py has simulated ones."""
import contextlib
import os
import select
import subprocess

import lab
import real_time as clock
from lab import call
from mortal import kill

__all__ = "Lab", "Program", "call"


class Program:
    """The control socket is a file, so the program needn't be in its host's namespace."""
    cpu = 0  # seconds, of all that have ended

    def __init__(self, host, words, variables, longest):
        self.host, self.longest = host, longest
        self.output = open(os.memfd_create("output"), "w+", errors="replace")
        self.process = subprocess.Popen([host.program, "-c", host.conf, *words], start_new_session=True,
                                        env={**os.environ, **variables},
                                        stdin=subprocess.DEVNULL, stdout=self.output, stderr=self.output)
        host.lab.procs.append(self.process)

    def end(self):
        """Returns the exit status or None, the output, and when it has ended at the latest."""
        with open(os.pidfd_open(self.process.pid), "rb", buffering=0) as ending:
            hangs = not select.select([ending], [], [], self.longest)[0]
        if hangs:
            self.process.kill()

        _, status, usage = os.wait4(self.process.pid, 0)
        self.process.returncode = os.waitstatus_to_exitcode(status)
        Program.cpu += usage.ru_utime + usage.ru_stime
        self.host.lab.procs.remove(self.process)

        with self.output:
            self.output.seek(0)
            return None if hangs else self.process.returncode, self.output.read(), clock.monotonic()


class Lab(lab.Lab):
    def __init__(self, plan, log, fail):
        sizes = [{"cpus": cpus, "memory": mib} for cpus, mib in plan.sizes]
        super().__init__(hosts=len(sizes), settings=plan.settings, conf=lambda n: sizes[n - 1])
        self.log = log

    def found(self, domain, hosts, await_start):
        first, *others = hosts
        first.violin("init", "--domain", domain, "--host", first.name)
        first.start()
        for host in others:
            host.violin("join", "--host", host.name, first.json("invite", "--operate")["token"])
            host.start()

    def begin_work(self):
        clock.begin(self.copy_logs)

    def copy_logs(self):
        """The hosts' own logs have no times, so the journal gets their lines as they come."""
        with contextlib.ExitStack() as files:
            logs = {host.name: files.enter_context(open(f"{host.dir}/log", errors="replace")) for host in self.hosts}
            while not self.closed:
                for name, log in logs.items():
                    for line in log.readlines():
                        self.log(f"{name} logs", line.removeprefix("violin: ").rstrip())
                clock.sleep(0.1)

    def cut_power(self, host):
        kill(host)
