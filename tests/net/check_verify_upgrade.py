#!/usr/bin/env python3
"""test_verify.py with a standby of an earlier release (RELEASED=PROGRAM)."""
import os
import runpy
import sys

if "RELEASED" not in os.environ:
    sys.exit("RELEASED=PROGRAM is missing: `make check-upgrade` builds it")
runpy.run_module("test_verify", run_name="__main__")
