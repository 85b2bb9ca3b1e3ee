#!/usr/bin/env python3
"""A guest's own file follows it to another domain, but its password doesn't."""
import os

from harness import main, test
from lab import Lab, wait_for

PLAIN = 'name = "web"\nmemory = 64\n'
lab = Lab(hosts=2, settings={"mode": "observe", "settle-time": 0})
earth, venus = lab.hosts


@test
def without_its_password():
    """nor the address at which its console would then be open to all"""
    for h, domain in ((earth, "earth"), (venus, "venus")):
        h.violin("init", "--domain", domain, "--host", h.name)
        h.start()
    for h, other in ((earth, venus), (venus, earth)):
        card = other.json("federate", "--card")["card"]
        h.violin("federate", card, "--guests", "4", "--memory", "1024", "--cpu", "200")

    os.makedirs(f"{earth.dir}/sim/xen")
    with open(f"{earth.dir}/sim/xen/web.cfg", "w") as f:
        f.write(PLAIN + 'vnclisten = "0.0.0.0"\nvncpasswd = "sesame"\n')
    lab.guest(earth, "web", bridge=earth.json("env", "create", "e")["bridge"], memory=64, maxmem=128, used=32)
    wait_for("it is listed", lambda: earth.json("guests"))
    for h in lab.hosts:
        wait_for("they are federated", lambda: h.json("domains")["domains"][0]["state"] == "federated", 180)

    earth.violin("env", "allow", "e", "venus")
    earth.violin("env", "move", "e", "venus", timeout=240)  # at once, as in the manual
    moves = earth.violin("env", "moves").stdout
    assert "sends guests" in moves and "\nweb " in moves and "\n- " not in moves, moves
    file = wait_for("venus has it", lambda: venus.violin("guest", "file", "web@earth", check=False).stdout, 120)
    assert file == PLAIN


with lab:
    main()
