#!/usr/bin/env python3
"""Hosts as Debian installs them, whose Xen has given nearly all memory to dom0."""
from harness import main, test
from lab import Lab, wait_for


@test
def is_told_the_remedy():
    """without `dom0_mem=`, the status and the test print the remedy, whether the test's guest fits or not"""
    with Lab(hosts=3, cpus=16, memory=262144) as lab:
        # Xen keeps 128 MiB, and a 512th more with an IOMMU. `xl` has shrunk the last dom0 for guests that have ended.
        for h, free_mib in zip(lab.hosts, (128, 640, 131072)):
            with open(f"{h.dir}/sim/host.conf", "a") as f:
                f.write(f"dom0={262144 - free_mib} no-dom0-mem\n")
        lab.form()
        wait_for("the loads are known", lambda: all("memory_free_mib" in m for m in lab.hosts[0].json("members")))

        for h, passes, warns in zip(lab.hosts, (False, True, True), (True, True, False)):
            result = h.violin("selftest", h.name, check=False, timeout=240)
            assert (result.returncode == 0, "dom0_mem=4G" in result.stdout) == (passes, warns), result
            assert any(w.endswith("below 16 GiB") for w in h.status()["warnings"]) == warns, h.status()


if __name__ == "__main__":
    main()
