#!/usr/bin/env python3
"""check_save.py PROGRAM [FACT…]: a real Xen host saves a guest's memory in a file, and restores it."""
import re
import sys

sys.dont_write_bytecode = True
import blocks  # noqa: E402
import facts  # noqa: E402
from facts import fact, follows, state_of, wait_for  # noqa: E402
from save_lab import FILES, Lab  # noqa: E402

NODE, MIB, HELD_MIB = "job-1", 256, 32
host = None


def save():
    took = host.seconds("violin env stop job --save")
    assert state_of(host, NODE) is None
    return took


def restore():
    return host.seconds(f"violin env start job && answers {NODE}")


def assert_goes_on():
    """Its program still has all of its memory, and its disk all that it has written."""
    said = host.await_line(NODE, "killall -CONT pages", r"pages \d+ \d+ \d+.*?pages (\d+) \d+ (\d+)")
    host.type(NODE, "killall -STOP pages")
    assert said.groups() == (str(HELD_MIB), "0"), said[0]
    blocks.verified(host, NODE)
    assert host.sh(f"ls {FILES}") == ""


def last_in_log(pattern):
    return re.findall(pattern, host.sh("cat /var/log/violin.log"))[-1]


@fact
@follows(None)
def node():
    """a node writes to its disk and holds some memory; an ended program has filled the rest"""
    host.begin("vmlinux", "images/domu.cpio")
    host.make_node("job", MIB, words="writes=xvda:5", options="--disk 8M")
    host.await_line(NODE, f"pages {HELD_MIB} >/dev/hvc0 &", f"pages {HELD_MIB} ")
    host.await_line(NODE, "killall -STOP pages; pages 9999 | head -n 1; echo ended", r"pages \d\d\d 1 .*ended")


@fact
@follows(node)
def goes_on():
    """the file has none of the free memory; the node comes back with all of it, in superpages"""
    figures = {"save_s": save(), "file_mib": host.saved_mib(), "free_mib": int(last_in_log(r"(\d+) MiB are free"))}
    assert host.sh(f"stat -c '%U %a' {FILES} {FILES}/*").split() == ["root", "700", "root", "600"]
    assert figures["free_mib"] > MIB / 3 and figures["file_mib"] < MIB - figures["free_mib"], figures

    figures["restore_s"] = restore()
    large, pages = map(int, last_in_log(r"(\d+) of (\d+) pages are in superpages"))
    assert pages >= MIB * 256 and large > 0.95 * pages, (large, pages)
    assert_goes_on()
    host.await_line(NODE, "pages 9999 | head -n 1; echo ended", r"pages \d\d\d 1 0.*ended")
    return {**figures, "superpages_pct": round(100 * large / pages)}


@fact
def full_host():
    """the space ends while the file is written; the node runs on, and no file is left"""
    host.sh("set -- $(stat -f -c '%a %b %S' /var/lib); "
            "fallocate -l $((($1 - $2 / 20) * $3 - 20000000)) /var/lib/ballast")
    said = host.violin("env stop job --save 2>&1", check=False)
    host.sh("rm /var/lib/ballast")
    assert "too little space" in said, said
    wait_for("it runs on", lambda: state_of(host, NODE) == "running")
    assert_goes_on()


@fact
def power_cut():
    """the host loses its power right after a save, and restores the node afterwards"""
    save()
    host.kill()
    host.boot()
    host.wait_ready(900)
    host.configure(["/var/lib/images"])
    host.start()
    took = restore()
    assert_goes_on()
    return {"restore_s": took}


@fact
def damaged():
    """a file with one wrong byte is never restored, and its node stays off"""
    save()
    host.sh(f"printf wrong | dd of=$(echo {FILES}/*) bs=1 seek=9000000 conv=notrunc")
    said = host.violin("env start job 2>&1", check=False)
    assert "damaged" in said + host.violin(f"guest show {NODE}", check=False), said
    assert state_of(host, NODE) is None


def main():
    global host
    lab = Lab(sys.argv[1], "save")
    (host,) = lab.hosts
    facts.ends("check_save", facts.run(lab, f"save-{host.release}.json", sys.argv[2:]))


if __name__ == "__main__":
    main()
