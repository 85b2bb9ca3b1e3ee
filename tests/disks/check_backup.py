#!/usr/bin/env python3
"""check_backup.py BUILD: backups over real snapshots of the device mapper, in user-mode Linux.

The scenarios are in tests/unit/xen/disks/tool_backup_probe.c."""
import sys

from check_faults import Lab, show

MIB = 2  # of each disk


def main(build):
    lab = Lab(build)
    cases, _ = lab.play(0, lab.probe("backup"), "/run", MIB)
    for case in cases:
        show(case)

    failed = sum(not case["good"] for case in cases)
    print(f"disk-backup: {len(cases) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
