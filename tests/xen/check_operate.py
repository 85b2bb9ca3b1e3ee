#!/usr/bin/env python3
"""check_operate.py PROGRAM [FACT…]: on real Xen, guests are run from any host. It writes build/xen/operate.json.

The facts are in the modules operate_*.py."""
import sys

sys.dont_write_bytecode = True
import facts  # noqa: E402

if __name__ == "__main__":
    facts.run_modules("operate", ("cloud", "console", "disks", "life"), *sys.argv[1:])
