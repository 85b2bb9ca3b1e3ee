#!/usr/bin/env python3
"""check_survive.py PROGRAM [FACT…]: on three real Xen hosts, a protected guest outlives its host.

The guest `writer` appends records to its disk, and after each fsync reports the record to the guest `auditor` (ledger.c).
host1 and host2 take turns as its owner and its standby. host3 has the auditor, and no room for the writer.

Facts and figures: build/xen/survive.json. Tenure and watchdog have their default times, so this needs two idle cores."""
import itertools, re, sys, time

sys.dont_write_bytecode = True
import facts
from facts import fact, know_each_other, state_of, wait_for
from xenlab import JUMBO, XenLab

AUDITOR, WRITER = "10.9.0.1", "10.9.0.2"
MEMORY = 128
LEASE = 23  # seconds after which a standby would have taken over
DETECTION_AIM = 25
lab = h1 = h2 = h3 = xl_create_s = None


# ---- hosts --------------------------------------------------------------------------------------

def boot(hosts):
    """dom0 comes first, as Xen advises: a guest that boots would take half of the one emulated CPU."""
    lab.boot(hosts)
    for h in hosts:
        h.sh("xl sched-credit2 -d 0 -w 2048")
        h.configure(mode="observe", **{"memory-reserve": 320 if h is h3 else 16})


def clock_ahead(host):
    """By how much the host's clock is ahead of this machine's. Delays make it smaller, and so the times that are measured longer."""
    return max(float(host.sh("echo $EPOCHREALTIME")) - time.time() for _ in range(3))


def disk(host):
    return next(iter(host.json("disk list")["disks"]), {})


def protected():
    """Brings dead hosts back, and waits until the writer is protected and writes. Returns its owner and its standby."""
    for h in lab.hosts:
        if not h.up:
            boot([h])
            h.start()

    def holds():
        return next((g for g in h3.json("env protection")["guests"] if g["name"] == "writer" and g["holds"]), None)
    g = wait_for("the writer is protected", holds, 400, 5)
    owner, standby = (h1, h2) if g["host"] == h1.name else (h2, h1)
    assert g["standbys"] == [standby.name] and facts.copies(lab.hosts, "writer") == [owner.name], g
    goes_on()
    return owner, standby


# ---- what the auditor has heard -----------------------------------------------------------------

def lives():
    """For each start of the writer: the records that it found, and the last one that it has reported."""
    said = re.findall(r"^record (\d+) (\d+) (\d+)\r?\n", h3.guest_log("auditor"), re.M)
    runs = [(life, int(found), max(int(n) for _, _, n in reports)) for (life, found), reports in itertools.groupby(said, lambda r: r[:2])]
    assert len({life for life, _, _ in runs}) == len(runs), f"two writers ran at once: {runs}"
    for (_, _, reported), (_, found, _) in zip(runs, runs[1:]):
        assert found >= reported, f"{reported} records were reported, and only {found} are on the disk"
    return [run[1:] for run in runs]


def goes_on():
    """Waits for more records. Returns how often the writer has started."""
    had = wait_for("the writer reports", lives, 600, 5)[-1][1]
    wait_for("the writer goes on", lambda: lives()[-1][1] > had + 10, 300, 3)
    return len(lives())


def only_on(host, starts):
    assert goes_on() == starts, "the writer was started again"
    assert all(h.up for h in lab.hosts), "a host was reset"
    wait_for("one copy", lambda: facts.copies(lab.hosts, "writer") == [host.name], 120)


def taken_over(standby, failure):
    """Calls `failure`, and waits until the writer writes on the standby. The times count from that call."""
    ahead, seq, starts = clock_ahead(standby), facts.last_seq(standby), len(lives())
    began = time.time()
    failure()
    failed_s = time.time() - began

    def started():
        said = facts.events(standby, "protect", "writer", seq)
        return any("start_s" in e["numbers"] for e in said) and said
    time.sleep(max(0, began + 2 * LEASE - time.time()))  # questions would slow down what is measured
    said = wait_for("the standby starts it", started, 240, 5)
    takes = next(e["at"] for e in said if "from" in e["words"]) - ahead - began
    runs = next(e["at"] for e in said if "start_s" in e["numbers"]) - ahead - began
    assert failed_s < takes, f"it was taken over after {takes} s, and its host lived for {failed_s} s"
    wait_for("the auditor hears the new writer", lambda: len(lives()) > starts, 600, 5)
    assert goes_on() == starts + 1 and facts.running(lab.hosts, "writer") == [standby.name]
    (_, reported), (found, _) = lives()[-2:]
    return {"host_gone_s": round(failed_s, 1), "detection_and_fence_s": round(takes, 1), "start_s": round(runs - takes, 1),
            "first_instruction_s": round(runs, 1), "records_reported": reported, "records_found": found}


# ---- facts --------------------------------------------------------------------------------------

@fact
def starts():
    """three hosts are one domain; a guest that writes to its disk is protected"""
    global xl_create_s
    boot(lab.hosts)
    h3.violin("init --domain lab")
    h3.start()
    bridge = h3.json("env create bank")["bridge"]
    for h in (h1, h2):
        h.violin("join " + h3.json("invite")["token"])
        h.start()
    know_each_other(lab.hosts, 240)
    wait_for("bridges", lambda: all(h.sh(f"ip link show {bridge}") for h in lab.hosts), 120)
    h1.violin("disk create books 16M")
    device, began = disk(h1)["device"], time.monotonic()
    h1.create("writer", bridge, "00:16:3e:09:00:02", MEMORY, MEMORY, f"ip4={WRITER}/24 report=30 ledger={AUDITOR}", disks=[device])
    xl_create_s = round(time.monotonic() - began, 1)
    h3.create("auditor", bridge, "00:16:3e:09:00:01", MEMORY, MEMORY, f"ip4={AUDITOR}/24 report=30 auditor=1")
    goes_on()
    h3.violin("env protect bank --disks")
    protected()
    hosts = h3.json("env protection")["hosts"]
    assert all(h["watchdog"] for h in hosts if h["guests"]), hosts
    return {"xl_create_s": xl_create_s}


@fact
def power_cut():
    """its host loses power: it runs on the standby, with every record that it has reported"""
    owner, standby = protected()
    figures = taken_over(standby, owner.kill)
    return {**figures, "xl_create_s": xl_create_s, "within_aim": figures["detection_and_fence_s"] <= DETECTION_AIM}


@fact
@facts.needs(power_cut)
def returns():
    """the dead host comes back: it starts nothing, and becomes the standby"""
    before = len(lives())
    owner, standby = protected()
    only_on(owner, before)
    assert disk(owner)["kind"] == "true" != disk(standby)["kind"]
    assert not standby.guest_log("writer"), "it has run there"


@fact
def hang():
    """all of violin is stopped with SIGSTOP: Xen's watchdog resets the host before the guest runs elsewhere"""
    owner, standby = protected()
    pids = " ".join(re.findall(r"/proc/(\d+)/", owner.sh("grep -s ^violin /proc/[0-9]*/comm", check=False)))

    def stop_violin():
        owner.sh(f"kill -STOP {pids}")
        owner.proc.wait(120)  # QEMU ends instead of rebooting
    figures = taken_over(standby, stop_violin)
    with open(owner.console, errors="replace") as f:
        assert "Watchdog timer fired for domain 0" in f.read()
    return figures


@fact
def cut_off():
    """a host that is cut off pauses the guest; it goes on there only when the cut ends, before anybody has taken over"""
    owner, _ = protected()
    before, began = len(lives()), time.monotonic()
    lab.switch.cut.add(owner.net)
    try:
        wait_for("it is paused", lambda: state_of(owner, "writer") == "paused", 60, 0.2)
        paused = time.monotonic() - began
        assert state_of(owner, "writer") == "paused", "it went on during the cut"
    finally:
        lab.switch.cut.clear()
    healed = time.monotonic() - began
    time.sleep(LEASE)
    only_on(owner, before)
    return {"seen_paused_s": round(paused, 1), "cut_s": round(healed, 1)}


@fact
def orderly_stop():
    """violin is stopped for longer than a lease: the guest runs on, nobody takes it, and no watchdog fires"""
    owner, standby = protected()
    before = len(lives())
    owner.stop()
    time.sleep(1.5 * LEASE)
    assert owner.up, "the host was reset"
    states = state_of(owner, "writer"), state_of(standby, "writer")
    owner.start()
    assert states == ("running", None), states
    only_on(owner, before)


@fact
def agent_crash():
    """the agent is killed: the next one takes its watchdog over, and the guest stays"""
    owner, _ = protected()
    before = len(lives())
    owner.sh("kill -KILL $(pidof violin-agent)")
    time.sleep(1.5 * LEASE)
    only_on(owner, before)


def main():
    global lab, h1, h2, h3
    lab = XenLab(sys.argv[1], 3, "survive", mtu=JUMBO)
    h1, h2, h3 = lab.hosts
    facts.ends("check_survive", facts.run(lab, "survive.json", sys.argv[2:]))


if __name__ == "__main__":
    main()
