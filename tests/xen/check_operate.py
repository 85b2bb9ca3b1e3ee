#!/usr/bin/env python3
"""check_operate.py PROGRAM [FACT…]: on real Xen, guests are run from any host. It writes build/xen/operate.json.

The facts are in the modules operate_*.py, and each module has hosts of its own: its make_lab(program) returns their
XenLab, and is only called if one of its facts runs. Each fact has @follows, so that it can run alone. A module whose
facts follow each other may have resumed(), which waits until its saved hosts are ready."""
import contextlib
import glob
import importlib
import os
import sys

sys.dont_write_bytecode = True
import facts  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))


def load_modules():
    """Each module with its facts."""
    found = {}
    for path in sorted(glob.glob(os.path.join(HERE, "operate_*.py"))):
        module = importlib.import_module(os.path.basename(path).removesuffix(".py"))
        found[module] = facts.facts[:]
        facts.facts.clear()
        assert all(hasattr(f, "earlier") for f in found[module]), f"{path}: each fact needs @follows"
    return found


def main(program, *chosen):
    modules = load_modules()
    names = [f.__name__ for own in modules.values() for f in own]
    for name in chosen:
        if name not in names:
            sys.exit(f"`{name}` is not a fact: use {', '.join(names)}")

    failed = 0
    for module, own in modules.items():
        if played := [f.__name__ for f in own if f.__name__ in (chosen or names)]:
            facts.facts[:] = own
            with contextlib.closing(module.make_lab(program)) as lab:
                failed += facts.run(lab, "operate.json", played, resumed=getattr(module, "resumed", lambda: None))
    facts.ends("check_operate", failed)


if __name__ == "__main__":
    main(*sys.argv[1:])
