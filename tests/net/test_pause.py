#!/usr/bin/env python3
"""The limit of a migration's pause, with real peers and simulated guests that change their memory."""
from harness import main, test
from lab import Lab, wait_for

lab = Lab(hosts=2, settings={"mode": "observe"})
lab.form()
h1, h2 = lab.hosts


def settings_on(h):
    e = h.json("env", "show", "busy")
    return e.get("max_pause_s"), e["packing"], e["sharing"]


@test
def settings_of_an_environment():
    """they reach every host, outlive a restart, and what is left out stays"""
    global bridge
    bridge = h1.json("env", "create", "busy")["bridge"]
    wait_for("h2 knows it", lambda: h2.json("env", "list"), 30)
    assert settings_on(h2) == (None, True, True)
    h1.violin("env", "migration", "busy", "--max-pause", "300ms", "--packing", "no")
    wait_for("h2 has them", lambda: settings_on(h2) == (0.3, False, True), 30)
    assert "0.3 s" in h2.violin("env", "migration", "busy", "--sharing", "no").stdout
    h2.stop()
    h2.start()
    assert settings_on(h2) == (0.3, False, False)
    lab.wait_members(2)
    wait_for("h1 has them", lambda: settings_on(h1) == (0.3, False, False), 30)


with lab:
    main()
