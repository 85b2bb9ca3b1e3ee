"""harness.py: tests are functions; a file's tests run in order, and the last line counts them.

A long file says where another part begins: `make check-net` runs the parts side by side, each in a lab of its own.

    test_NAME.py [TEST…]        these tests in one lab, or all parts, one after the other
    test_NAME.py part PART      one part; `first` is what stands before all others
    harness.py FILE…            the commands that run all parts of these files, the longest file's first"""
import atexit, os, re, subprocess, sys, time, traceback

tests, parts, now = [], {"first": []}, "first"
ended, failed_late = False, False
PART = re.compile(r'^part\("(\w+)"', re.M)


def test(f):
    tests.append(f)
    parts[now].append(f)
    return f


def part(name, *needed):
    """The tests from here on are of this part, which begins with what it needs: tests of other parts, or preparations."""
    global now
    now = name
    parts.setdefault(name, list(needed))


def main():
    global ended
    words = sys.argv[1:]
    others = [] if words else [p for p in parts if p != "first"]
    words = words or ["part", "first"]
    chosen = parts[words[1]] if words[0] == "part" else [f for f in tests if f.__name__ in words]
    name = os.path.basename(sys.argv[0]).rsplit(".", 1)[0]
    passed = failed = 0
    for f in chosen:
        began = time.monotonic()
        try:
            f()
            passed += 1
            print(f"ok    {f.__name__} ({time.monotonic() - began:.1f} s): {(f.__doc__ or '').splitlines()[0] if f.__doc__ else ''}", flush=True)
        except Exception:  # a failing test must not keep the next from running
            failed += 1
            print(f"FAIL  {f.__name__}\n{traceback.format_exc()}", flush=True)
    print(f"{name}: {passed} passed, {failed} failed", flush=True)
    ended = True
    statuses = [subprocess.run([sys.executable, sys.argv[0], "part", p]).returncode for p in others]
    sys.exit(1 if failed or not passed or any(statuses) else 0)


def fail(what, why):
    """Raises. After the last test, when nobody would count that, it counts as one more failed test instead."""
    global failed_late
    if not ended:
        raise RuntimeError(why)
    failed_late = True
    print(f"FAIL  {what}\n{why}\n\nafterwards: 0 passed, 1 failed", flush=True)


@atexit.register
def exit_after_late_failure():
    """It runs after the exit handlers of all who import this file. Only os._exit() can still change the status."""
    if failed_late:
        sys.stdout.flush()
        os._exit(1)


def commands(files):
    texts = {f: open(f).read() for f in files}
    for f in sorted(files, key=lambda f: -len(texts[f])):
        named = PART.findall(texts[f])
        for p in dict.fromkeys(["first", *named]) if named else [None]:
            print(f'"{sys.executable} {f}{f" part {p}" if p else ""}"')


if __name__ == "__main__":
    commands(sys.argv[1:])
