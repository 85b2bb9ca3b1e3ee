#!/usr/bin/env python3
"""MPI programs between two guests: on a plain bridge, on the kernel's VXLAN, and on Violin.

Each guest has one rank of Open MPI over TCP, and each host one CPU. Ranks spin while they wait. The peers have only the
priority that the package gives them. Xen's netback would add to every system.

netpipe-64, netpipe-4k, netpipe-1m: one way of a message of that size, by NetPIPE.
short: a step of LAMMPS with 4,000 atoms and short forces.
pppm: a step with 1,728 ions, whose long forces take FFTs.
pppm-1g: the same on links of 1 Gbit/s.

All systems run in turn in each round. ROUNDS=5 and CASES=netpipe,short,pppm,pppm-1g choose less. BESIDE=PROGRAM adds
another build of Violin, as the system `beside`."""
import contextlib
import os
import re
import shutil
import statistics
import subprocess
import sys
from collections.abc import Callable, Iterator

from packages import install
from report import ROOT, Report

sys.path.insert(0, f"{ROOT}/tests/net")
from lab import Host, Lab, run, wait_for  # noqa: E402
from lans import reaches  # noqa: E402
from overlay_pairs import End  # noqa: E402
from overlay_systems import Veth, Vxlan  # noqa: E402

ROUNDS = int(os.environ.get("ROUNDS") or 5)
PROGRAMS = {"openmpi-bin": "mpirun.openmpi", "netpipe-openmpi": "NPopenmpi", "lammps": "lmp"}
AIMS = {"pppm": 2.2, "pppm-1g": 1.25, "netpipe-1m": 4}  # times VXLAN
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

    @contextlib.contextmanager
    def limited(self, rate: str) -> Iterator[None]:
        for ns in self.hosts:
            run("tc", "-n", ns, *f"qdisc add dev eth0 root tbf rate {rate} burst 70k latency 50ms".split())
        yield
        for ns in self.hosts:
            run("tc", "-n", ns, *"qdisc del dev eth0 root".split())


# ---- the systems ----

def of_kernel(lab: Lab, kind: type, net: int, mtu: int) -> System:
    pair = kind(lab, net, mtu)
    pair.begin()
    return System(lab, pair.ns, pair.plug())


def pin(pid: int, cpu: int) -> None:
    for thread in map(int, os.listdir(f"/proc/{pid}/task")):
        os.sched_setaffinity(thread, {cpu})


def of_violin(lab: Lab, name: str, net: int, hosts: list[Host]) -> System:
    bridge = hosts[0].json("env", "create", name)["bridge"]
    guests = [End(f"{lab.prefix}g-{name}{i}", f"10.81.{net}.{i + 1}") for i in (0, 1)]
    for i, h in enumerate(hosts):
        lab.guest(h, f"{name}{i}", guests[i].ip, bridge)
        pin(h.pid_of("peer-child"), i)

    system = System(lab, [h.ns for h in hosts], guests)
    wait_for("the path's MTU is found", lambda: reaches(guests[0].ns, guests[1].ip)
             and all(h.json("env", "show", name)["paths"][0]["found"] for h in hosts))
    return system


# ---- the cases: each returns milliseconds by name ----

def netpipe(system: System) -> dict[str, float]:
    system.mpirun(*f"NPopenmpi -l {min(MESSAGES)} -u {max(MESSAGES)} -p 0 -n 8 -o netpipe".split())
    with open(f"{system.lab.dir}/netpipe") as f:
        seconds = {int(size): float(one_way) for size, _, one_way in map(str.split, f)}
    return {name: 1e3 * seconds[size] for size, name in MESSAGES.items()}


def lammps(system: System, script: str, steps: int) -> float:
    said = system.mpirun("lmp", "-in", system.write("lammps", f"{script}run {steps}\n"), "-log", "none", "-nocite")
    return 1e3 * float(re.findall(r"Loop time of (\S+)", said)[0]) / steps


def pppm_1g(system: System) -> dict[str, float]:
    with system.limited("1gbit"):
        return {"pppm-1g": lammps(system, IONS, 60)}


CASES: dict[str, Callable[[System], dict[str, float]]] = {
    "netpipe": netpipe, "short": lambda s: {"short": lammps(s, ATOMS, 300)},
    "pppm": lambda s: {"pppm": lammps(s, IONS, 80)}, "pppm-1g": pppm_1g}


def stay_in_one_session() -> None:
    """Linux weighs sessions against each other (autogroups), and a peer's priority counts only within its own."""
    class Popen(subprocess.Popen):
        def __init__(self, *args, start_new_session: bool = False, **more) -> None:
            super().__init__(*args, process_group=0 if start_new_session else None, **more)
    setattr(subprocess, "Popen", Popen)


def measure(cases: list[str]) -> dict[tuple[str, str], list[float]]:
    beside = os.environ.get("BESIDE")
    values: dict[tuple[str, str], list[float]] = {}
    with Lab(hosts=4 if beside else 2, settings={"mode": "observe"}) as lab:
        for h in lab.hosts[2:]:
            h.program = beside
        lab.form()
        lab.under_mtu = 1500
        systems = {"bridge": of_kernel(lab, Veth, 1, 1500), "vxlan": of_kernel(lab, Vxlan, 2, 1450),
                   "violin": of_violin(lab, "violin", 3, lab.hosts[:2])}
        if beside:
            systems["beside"] = of_violin(lab, "beside", 4, lab.hosts[2:])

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

    ratios = [{"case": case, "system": system, "at_most": AIMS.get(case),
               "by_vxlan": round(statistics.median(a / b for a, b in zip(runs, values[case, "vxlan"])), 2)}
              for (case, system), runs in sorted(values.items()) if system in ("violin", "beside")]
    report.notes = {"definitions": __doc__, "ratios": ratios}
    report.write()
    for r in ratios:
        aim = f"; the aim is at most {r['at_most']}" if r["at_most"] else ""
        print("{case}, {system}: {by_vxlan} times VXLAN".format(**r) + aim)


if __name__ == "__main__":
    main()
