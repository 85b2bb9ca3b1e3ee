#!/usr/bin/env python3
"""An absent host bars new guests only if it is known to have some. Guests that were made twice are reported."""
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=2, settings={"settle-time": 0, "mode": "observe"})
h1, h2 = lab.hosts


def apply(host, env, guests=1, check=True):
    text = f"name = {env}\nguests = {guests}\nkernel = vmlinuz\nmemory = 64\n"
    return host.violin("env", "apply", "-", input=text, check=check, timeout=180).stderr


def start(host):
    host.start()
    wait_for("its load is known", lambda: any(m["name"] == host.name and "mode" in m for m in host.json("members")))


@test
def each_host_alone():
    """makes the first guests of a new and of an empty environment, with a warning"""
    lab.form()
    with open(kernel := lab.dir + "/vmlinuz", "w") as f:
        f.write("a kernel")
    h1.violin("env", "create", "empty")
    for h in lab.hosts:
        h.violin("image", "add", kernel)
        wait_for("it is known", lambda: h.json("env", "list"))

    h1.stop()
    lab.wait_members(1, [h2])
    for env in "new", "empty":
        assert "host1 can't be asked" in apply(h2, env)

    h2.stop()
    start(h1)
    assert "host2 can't be asked" in apply(h1, "empty")
    assert h1.sim_guest("empty-1")


@test
def they_meet():
    """one guest is paused, and the advice works"""
    def warning_host():
        return next((h for h in lab.hosts if "empty-1 was made twice" in str(h.status()["warnings"])), None)

    start(h2)
    lab.wait_members(2)
    loser = wait_for("a warning", warning_host, 120)
    loser.violin("guest", "stop", "empty-1", "--force")
    assert "empty-1 was made twice" in apply(h1, "empty", check=False)

    loser.violin("guest", "remove", "empty-1", "--yes")
    wait_for("all is well", lambda: not warning_host())
    assert "twice" not in apply(h1, "empty")
    assert len(lab.where("empty-1")) == 1


@test
def a_host_with_guests_is_missed():
    wait_for("host1 knows who has new-1", lambda: h2.name in str(h1.json("env", "show", "new")["hosts"]))
    h2.stop()
    lab.wait_members(1, [h1])
    assert "host2 is absent and may have guests" in apply(h1, "new", check=False)
    assert not h1.sim_guest("new-1")


with lab:
    main()
