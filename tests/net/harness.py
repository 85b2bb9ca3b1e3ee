"""harness.py: tests are functions; a file's tests run in order, and the last line counts them.

A long file says where another part begins: `make check-net` runs the parts side by side, each in a lab of its own.

Tests that share a lab need the earlier ones of their part, unless @needs says otherwise. After a failure nothing more
runs in that lab: the tests that need the failed one are skipped, and the others get a new lab.

    test_NAME.py [TEST…]        these tests after what they need, or all parts, one after the other
    test_NAME.py part PART      one part, or the tests of it that follow; `first` is what stands before all others
    harness.py FILE…            the commands that run all parts of these files, the longest file's first"""
import atexit, os, re, subprocess, sys, time, traceback

tests, parts, now = [], {"first": []}, "first"
preparations = {"first": []}
labs, failed = [], []  # all that were made; the names of the tests that have failed
ended, failed_late = False, False
PART = re.compile(r'^part\("(\w+)"', re.M)


def test(f):
    tests.append(f)
    parts[now].append(f)
    return f


def needs(*earlier):
    """Below @test: beside its part's preparations, the test needs only these tests of its part, and what they need."""
    def declare(f):
        f.needs = earlier
        return f
    return declare


def part(name, *needed):
    """The tests from here on are of this part, which begins with what it needs: tests of other parts, or preparations."""
    global now
    now = name
    parts.setdefault(name, [])
    preparations.setdefault(name, []).extend(needed)


def with_needs(chosen, among, shared):
    """These tests of a part and all that they need, in the file's order."""
    wanted = set(chosen)
    for i, f in reversed(list(enumerate(among))):
        if f in wanted:
            wanted.update(getattr(f, "needs", among[:i] if shared else ()))
    return [f for f in among if f in wanted]


def passes(f, word):
    began = time.monotonic()
    try:
        f()
    except Exception:
        failed.append(f.__name__)
        print(f"FAIL  {f.__name__}\n{traceback.format_exc()}", flush=True)
        return False
    about = (f.__doc__ or "").partition("\n")[0]
    print(f"{word:5} {f.__name__} ({time.monotonic() - began:.1f} s): {about}", flush=True)
    return True


def play(name, chosen):
    """Runs tests of one part. Returns how many have passed, and those that are left for a new process."""
    shared = any(not lab.closed for lab in labs)
    left, passed = list(chosen), 0
    for f in preparations[name] + with_needs(chosen, parts[name], shared):
        counts = f in left
        if counts:
            left.remove(f)
        elif f not in preparations[name] + with_needs(left, parts[name], shared):
            continue
        if passes(f, "ok" if counts else "setup"):
            passed += counts
            continue

        for g in [g for g in left if f in preparations[name] + with_needs([g], parts[name], shared)]:
            print(f"NOT RUN: {g.__name__} needs {f.__name__}", flush=True)
            left.remove(g)
        if shared or not left:
            break
    return passed, left


def choose(words):
    """The tests that the command line means, by part."""
    among, names = (words[1:2], words[2:]) if words[:1] == ["part"] else (list(parts), words)
    known = [f.__name__ for p in among for f in parts.get(p, ())]
    for kind, given, there in ("part", among, parts), ("test", names, known):
        if unknown := [w for w in given if w not in there]:
            sys.exit(f"there is no {kind} `{unknown[0]}`: use one of {', '.join(there)}")

    chosen = [(p, [f for f in parts[p] if not names or f.__name__ in names]) for p in among]
    return [(p, its) for p, its in chosen if its] or sys.exit("there is no test to run")


def main():
    global ended
    first, *others = choose(sys.argv[1:])
    passed, left = play(*first)
    print(f"{os.path.basename(sys.argv[0]).rsplit('.', 1)[0]}: {passed} passed, {len(failed)} failed", flush=True)
    ended = True
    statuses = [subprocess.run([sys.executable, sys.argv[0], "part", p, *(f.__name__ for f in its)]).returncode
                for p, its in ((first[0], left), *others) if its]
    sys.exit(1 if failed or any(statuses) else 0)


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
