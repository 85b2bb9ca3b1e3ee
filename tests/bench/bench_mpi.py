#!/usr/bin/env python3
"""MPI programs between two guests: on a plain bridge, on a declared one, on VXLAN, and on Violin's overlay.

Each guest has one rank of Open MPI over TCP, and each host one CPU. Ranks spin while they wait. The peers have only the
priority that the package gives them. Xen's netback would add to every system. The guests on the declared bridge have an
owner, so their frames pass the hosts' filters. `bare` is bare_tunnel.c, which bounds any tunnel in user space.

netpipe-64, netpipe-4k, netpipe-1m: one way of a message of that size, by NetPIPE.
short: a step of LAMMPS with 4,000 atoms and short forces.
pppm: a step with 1,728 ions, whose long forces take FFTs.
pppm-1g: the same on links of 1 Gbit/s.

A step's time is the first decile of all steps, which other work on the machine hardly changes. NAME-mean has their
mean, and NAME-cpu the CPU time of one end of the tunnel.

All systems run in turn in each round. ROUNDS=5 and CASES=netpipe,short,pppm,pppm-1g choose less. BESIDE=PROGRAM adds
another build of Violin, as the system `beside`."""
import contextlib
import itertools
import os
import shutil
import statistics
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from packages import install
from report import ROOT, Report

sys.path.insert(0, f"{ROOT}/tests/net")
from lab import Host, Lab, run, wait_for  # noqa: E402
from lans import Lan, reaches  # noqa: E402
from overlay_pairs import End, Pair  # noqa: E402
from overlay_systems import Veth, Vxlan  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS") or 5)
PROGRAMS = {"openmpi-bin": "mpirun.openmpi", "netpipe-openmpi": "NPopenmpi", "lammps": "lmp"}
COMPARED_WITH = {"declared": "bridge", "bare": "vxlan", "violin": "vxlan", "beside": "vxlan"}
AIMS = {("pppm", "declared"): 1.05, ("short", "violin"): 1.25, ("pppm", "violin"): 1.7, ("pppm-1g", "violin"): 1.25,
        ("netpipe-1m", "violin"): 4}
MESSAGES = {64: "netpipe-64", 4096: "netpipe-4k", 1 << 20: "netpipe-1m"}

BOX = """units lj
atom_style {style}
lattice {lattice}
region box block 0 {cells} 0 {cells} 0 {cells}
create_box 2 box
create_atoms 1 box
mass * 1.0
velocity all create 1.5 87287 loop geom
fix 1 all nve
"""
ATOMS = BOX.format(style="atomic", lattice="fcc 0.8442", cells=10) + """pair_style lj/cut 2.5
pair_coeff * * 1.0 1.0
neigh_modify every 20 delay 0 check no
"""
IONS = BOX.format(style="charge", lattice="sc 0.6", cells=12) + """group anions id 1:1728:2
set group anions type 2
set type 1 charge 1
set type 2 charge -1
pair_style lj/cut/coul/long 2.5
pair_coeff * * 1.0 1.0
kspace_style pppm 1e-3
"""


class System:
    cable = "eth0"  # by which the guests' frames leave a host

    def __init__(self, lab: Lab, hosts: list[str], guests: list[End]) -> None:
        self.lab, self.hosts, self.guests = lab, hosts, guests
        for guest in guests:
            run("ip", "-n", guest.ns, "link", "set", "lo", "up")
            # Debian's guests have CUBIC, which acts like Reno on a LAN, and which a namespace may not be allowed.
            run("ip", "netns", "exec", guest.ns, "sysctl", "-qw", "net.ipv4.tcp_congestion_control=reno")
        wait_for("the guests reach each other", lambda: reaches(guests[0].ns, guests[1].ip))

    def write(self, name: str, text: str) -> str:
        with open(path := f"{self.lab.dir}/{name}", "w") as f:
            f.write(text)
        os.chmod(path, 0o755)
        return path

    def mpirun(self, *words: str) -> str:
        """Open MPI takes guests of one name for one machine, so the second gets its own."""
        near, far = self.guests
        in_far = f"ip netns exec {far.ns} unshare --uts"
        login = self.write("login", f'#!/bin/sh\nshift\nexec {in_far} sh -c "hostname far; $*"\n')
        pinned = self.write("pinned", '#!/bin/sh\nexec taskset -c "$OMPI_COMM_WORLD_RANK" "$@"\n')
        settings = {"plm_rsh_agent": login, "pml": "ob1", "btl": "tcp,self", "mtl": "^ofi,psm,psm2", "osc": "pt2pt",
                    "btl_tcp_if_include": "eth0", "oob_tcp_if_include": "eth0", "orte_tmpdir_base": self.lab.dir}
        env = {**os.environ, "OMP_NUM_THREADS": "1", **{f"OMPI_MCA_{k}": v for k, v in settings.items()}}
        return run("ip", "netns", "exec", near.ns, "mpirun.openmpi", "--allow-run-as-root", "--leave-session-attached",
                   "--bind-to", "none", "--host", f"{near.ip},{far.ip}", pinned, *words,
                   cwd=self.lab.dir, env=env, timeout=120).stdout

    def cpu_ms(self) -> float:
        """Returns what the processes that carry the frames have used so far, on each host."""
        threads = [path for guest in self.guests for pid in guest.pids for path in Path(f"/proc/{pid}/task").iterdir()]
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e6 / len(self.guests)

    @contextlib.contextmanager
    def limited(self, rate: str) -> Iterator[None]:
        for ns in self.hosts:
            run("tc", "-n", ns, *f"qdisc add dev {self.cable} root tbf rate {rate} burst 70k latency 50ms".split())
        yield
        for ns in self.hosts:
            run("tc", "-n", ns, *f"qdisc del dev {self.cable} root".split())


# ---- the systems ----

class Bare(Pair):
    name = "bare"
    dev = ("tap0", "tap0")

    def begin(self) -> None:
        for i in 0, 1:
            urgent = "taskset", "-c", i, "chrt", "-f", 1
            self.spawn(i, *urgent, os.environ["BARE"], "tap0", self.under[i], self.under[1 - i])

    def plug(self) -> list[End]:
        guests = super().plug()
        for guest in guests:
            run("ip", "-n", guest.ns, "link", "set", "eth0", "gso_max_size", 60000)
        return guests


def of_pair(lab: Lab, kind: type, net: int, mtu: int) -> System:
    pair = kind(lab, net, mtu)
    pair.begin()
    return System(lab, pair.ns, pair.plug())


def pin(pid: int, cpu: int) -> None:
    for thread in map(int, os.listdir(f"/proc/{pid}/task")):
        os.sched_setaffinity(thread, {cpu})


def with_guests(lab: Lab, name: str, net: int, hosts: list[Host], bridge: str) -> System:
    guests = [End(f"{lab.prefix}g-{name}{i}", f"10.81.{net}.{i + 1}", [h.pid_of("peer-child")])
              for i, h in enumerate(hosts)]
    for i, h in enumerate(hosts):
        lab.guest(h, f"{name}{i}", guests[i].ip, bridge)
        pin(guests[i].pids[0], i)
    return System(lab, [h.ns for h in hosts], guests)


def of_violin(lab: Lab, name: str, net: int, hosts: list[Host]) -> System:
    system = with_guests(lab, name, net, hosts, hosts[0].json("env", "create", name)["bridge"])
    wait_for("the path's MTU is found", lambda: reaches(system.guests[0].ns, system.guests[1].ip)
             and all(h.json("env", "show", name)["paths"][0]["found"] for h in hosts))
    return system


def of_declared(lab: Lab, name: str, net: int, hosts: list[Host]) -> System:
    lan = Lan(lab, "lan", f"10.81.{net}.50")
    for h in hosts:
        lan.bridge(h, "ranks")
    hosts[0].order("env", "create", name, "--bridge", "ranks")
    wait_for("both hosts have the LAN",
             lambda: all(h.json("env", "show", name)["lan"]["state"] == "direct" for h in hosts))
    system = with_guests(lab, name, net, hosts, "ranks")
    system.cable = "lan0"

    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key := f"{lab.dir}/owner")
    hosts[0].order("env", "grant", name, "--owner", "ada", "--ssh-key", f"{key}.pub", "--include", f"{name}0,{name}1")
    for h in hosts:
        wait_for("the filter stands",
                 lambda h=h: run("ip", "netns", "exec", h.ns, *"nft list table bridge violin-owners".split()))
    return system


# ---- the cases: each returns milliseconds by name ----

def netpipe(system: System) -> dict[str, float]:
    system.mpirun(*f"NPopenmpi -l {min(MESSAGES)} -u {max(MESSAGES)} -p 0 -n 8 -o netpipe".split())
    with open(f"{system.lab.dir}/netpipe") as f:
        seconds = {int(size): float(one_way) for size, _, one_way in map(str.split, f)}
    return {name: 1e3 * seconds[size] for size, name in MESSAGES.items()}


def lammps(system: System, name: str, script: str, steps: int) -> dict[str, float]:
    script += f'fix clock all print 1 "$(cpu)" file clock screen no\nrun {steps}\n'
    cpu_before = system.cpu_ms()
    system.mpirun("lmp", "-in", system.write("lammps", script), "-log", "none", "-nocite")
    with open(f"{system.lab.dir}/clock") as f:
        ends = [1e3 * float(line) for line in f if not line.startswith("#")]

    lengths = [end - before for before, end in itertools.pairwise(ends)]
    return {name: statistics.quantiles(lengths, n=10)[0], f"{name}-mean": statistics.mean(lengths),
            f"{name}-cpu": (system.cpu_ms() - cpu_before) / steps}


def pppm_1g(system: System) -> dict[str, float]:
    with system.limited("1gbit"):
        return lammps(system, "pppm-1g", IONS, 60)


CASES: dict[str, Callable[[System], dict[str, float]]] = {
    "netpipe": netpipe, "short": lambda s: lammps(s, "short", ATOMS, 300),
    "pppm": lambda s: lammps(s, "pppm", IONS, 80), "pppm-1g": pppm_1g}


def stay_in_one_session() -> None:
    """Linux weighs sessions against each other (autogroups), and a peer's priority counts only within its own."""
    class Popen(subprocess.Popen):
        def __init__(self, *args, start_new_session: bool = False, **more) -> None:
            super().__init__(*args, process_group=0 if start_new_session else None, **more)
    setattr(subprocess, "Popen", Popen)


def measure(cases: list[str]) -> dict[tuple[str, str], list[float]]:
    beside = os.environ.get("BESIDE")
    values: dict[tuple[str, str], list[float]] = {}
    with Lab(hosts=6 if beside else 4, settings={"mode": "observe"}) as lab:
        for h in lab.hosts[4:]:
            h.program = beside
        lab.form()
        lab.under_mtu = 1500
        systems = {"bridge": of_pair(lab, Veth, 1, 1500), "declared": of_declared(lab, "declared", 2, lab.hosts[:2]),
                   "vxlan": of_pair(lab, Vxlan, 3, 1450), "bare": of_pair(lab, Bare, 4, 1500),
                   "violin": of_violin(lab, "violin", 5, lab.hosts[2:4])}
        if beside:
            systems["beside"] = of_violin(lab, "beside", 6, lab.hosts[4:])

        for _ in range(ROUNDS):
            for case in cases:
                for name, system in systems.items():
                    for figure, ms in CASES[case](system).items():
                        values.setdefault((figure, name), []).append(ms)
    return values


def main() -> None:
    cases = (os.environ.get("CASES") or ",".join(CASES)).split(",")
    if not set(cases) <= set(CASES):
        sys.exit(f"CASES must be some of {','.join(CASES)}")
    install(list(PROGRAMS))
    if missing := [package for package, program in PROGRAMS.items() if not shutil.which(program)]:
        sys.exit(f"install {' '.join(missing)}")
    if not {0, 1} <= os.sched_getaffinity(0):
        sys.exit("this needs the CPUs 0 and 1")

    stay_in_one_session()
    report, values = Report("mpi"), measure(cases)
    for (case, system), runs in sorted(values.items()):
        report.add(case, system, "ms", "ms", runs)

    ratios = [{"case": case, "system": system, "compared_with": other, "at_most": AIMS.get((case, system)),
               "ratio": round(statistics.median(a / b for a, b in zip(runs, values[case, other])), 2)}
              for (case, system), runs in sorted(values.items())
              if (other := COMPARED_WITH.get(system)) and not case.endswith("-cpu")]
    report.notes = {"definitions": __doc__, "ratios": ratios}
    report.write()
    for r in ratios:
        aim = f"; the aim is at most {r['at_most']}" if r["at_most"] else ""
        print("{case}, {system}: {ratio} times {compared_with}".format(**r) + aim)


if __name__ == "__main__":
    main()
