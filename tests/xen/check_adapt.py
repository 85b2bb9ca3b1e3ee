#!/usr/bin/env python3
"""check_adapt.py PROGRAM [FACT…]: on real Xen, mode auto makes real programs faster and doesn't harm them.

The facts are in the modules adapt_*.py. They take long, so build/xen/adapt.json keeps the
results of those that aren't named."""
import json
import os
import sys

sys.dont_write_bytecode = True
import facts  # noqa: E402
from images_debian import ROOT  # noqa: E402

REPORT = os.path.join(ROOT, "build", "xen", "adapt.json")

if __name__ == "__main__":
    if sys.argv[2:] and os.path.exists(REPORT):
        with open(REPORT) as f:
            facts.kept += json.load(f)["facts"]
    facts.run_modules("adapt", ("debian", "freeze", "mpi", "turns"), *sys.argv[1:])
