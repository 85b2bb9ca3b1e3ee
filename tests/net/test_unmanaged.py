#!/usr/bin/env python3
"""Guests on a bridge that is no environment's are shown and counted, and never changed."""
from harness import main, test
from lab import Lab, call, run, wait_for

lab = Lab(hosts=2, cpus=2, settings={"mode": "auto"})
lab.form()
h1, h2 = lab.hosts
run("ip", "-n", h1.ns, "link", "add", "xenbr0", "type", "bridge")
lab.guest(h1, "mail", bridge="xenbr0", vcpus=2, cpu=160, memory=512, used=500)
wait_for("host1 sees it", lambda: h1.status().get("unmanaged_guests") == 1, 30)


def mail():
    return next(g for g in h1.json("guests", "--unmanaged") if g["name"] == "mail")


def as_xen_has_it():
    line = next(line for line in h1.sim("list").split(";") if "name=mail " in line)
    return {k: v for k, v in (w.split("=", 1) for w in line.split() if "=" in w) if k in ("state", "weight", "target")}


at_first = as_xen_has_it()


@test
def shown():
    """people see it everywhere; scripts only if they ask"""
    wait_for("it is measured", lambda: mail().get("cpu_pct", 0) > 100, 60)
    assert h1.json("guests") == [] and h1.status()["guests"] == 0
    assert not mail()["movable"] and "xenbr0" in mail()["why_not"] and "environment" not in mail()
    for host, command in ((h1, "guests"), (h1, "explain mail"), (h2, "explain host1"), (h2, "plan --without host1")):
        said = host.violin(*command.split(), check=False).stdout
        assert "mail" in said and "xenbr0" in said, (command, said)
    assert "mail" in h1.violin("top", "--times", "1").stdout
    for params, names in (({}, []), ({"unmanaged": 1}, ["mail"])):
        hosts = call(h2.socket, "domain.guests", params)["hosts"]
        assert [g["name"] for h in hosts for g in h["guests"]] == names, hosts
    r = h1.violin("migrate", "mail", "host2", check=False)
    assert r.returncode == 1 and "xenbr0" in r.stderr, r


@test
def counted():
    """the other host knows that this one is busy, and a guest that is short of CPU beside it leaves"""
    wait_for("host2 knows", lambda: h2.json("members", "host1")[0].get("cpu_demand_pct", 0) > 100, 60)
    bridge = h1.json("env", "create", "cell")["bridge"]
    wait_for("host2 knows the environment", lambda: h2.json("env", "list"), 30)
    lab.guest(h1, "worker", bridge=bridge, cpu=90, memory=64, maxmem=64, used=32)
    wait_for("it has left", lambda: lab.where("worker") == [h2], 180)
    assert as_xen_has_it() == at_first and len(at_first) == 3, (as_xen_has_it(), at_first)


@test
def named_by_a_drain():
    """with a disk that nobody uses; only `--empty` fails for that, also from another host"""
    h1.save_authority()
    h1.violin("disk", "create", "spare", "1M")
    wait_for("both are named", lambda: h1.json("drain").get("left_here") == 2, 30)
    r = h1.violin("drain", "--wait", timeout=60, check=False)
    assert r.returncode == 4 and "is drained" in r.stdout and "spare" in r.stdout and "with it: mail" in r.stderr, r
    assert h1.violin("drain", "--empty", check=False, timeout=60).returncode == 1
    assert [x["name"] for x in call(h2.socket, "drain.show", {"host": "host1"})["left"]] == ["mail", "spare"]

    h1.sim("destroy mail")
    h1.violin("disk", "remove", "spare", "--force")
    wait_for("nothing is left", lambda: not call(h2.socket, "drain.show", {"host": "host1"}).get("left"))
    h1.violin("drain", "--empty", timeout=120)


with lab:
    main()
