#!/usr/bin/env python3
"""A shortage that no migration relieves is a warning, and the holes of a disk cost nothing."""
import pathlib
import tempfile

from harness import main, test
from lab import Lab, wait_for


@test
def warns_until_a_host_has_room() -> None:
    """guests with sparse disks of 2000 GiB stay while the other host is drained, and then one is sent there"""
    with tempfile.TemporaryDirectory() as disks, Lab(hosts=2, cpus=2, settings={
            "mode": "auto", "evaluation-period": 1, "settle-time": 0, "disk-adopt": f'{{"{disks}"}}'}) as lab:
        lab.form()
        full, spare = lab.hosts
        spare.violin("drain", "--wait")
        bridge = full.json("env", "create", "prod")["bridge"]
        for name in "ab":
            with pathlib.Path(disks, name).open("w") as disk:
                disk.truncate(2000 << 30)
            lab.guest(full, name, bridge=bridge, vcpus=2, cpu=150, disk=disk.name)

        text = wait_for("it warns", lambda: full.json("todo").get("shortage"), 120)
        assert "short of CPU" in text and "no other host can take it; add a host" in text, text
        assert text in full.status()["warnings"] and text in full.violin("todo").stdout
        assert full.violin("status", "--check", check=False).returncode == 1

        spare.violin("undrain")
        wait_for("a guest is sent away", lambda: "should migrate" in full.violin("history").stdout, 120)
        full.sim("load a cpu=1")
        wait_for("the warning ends", lambda: full.violin("status", "--check", check=False).returncode == 0, 120)


if __name__ == "__main__":
    main()
