#!/usr/bin/env python3
"""run.py --results DIR [--show] [--sanitized] [--jobs N] SUITE PROGRAM...: runs test programs, N at a time, shows a line for
each (with --show their output as it comes), the whole output of those that fail, and adds the counts to DIR/SUITE.

A program says how many of its tests passed either as cmocka does or with a last line
"NAME: N passed, N failed". One that says neither counts as one test, by its exit status. One that
says that nothing ran counts as failed: a suite that tests nothing must not be green.

A line that begins with "NOT RUN" or ends with ": skipped" counts as a skipped test, and so does one that cmocka skips.

With --sanitized a program fails if ASan or UBSan reports on any process that it has started, wherever that one's output goes.

What failed is said once more at the end, a line each, and stands in DIR.failed/SUITE: a long log is read from its end."""
import argparse, concurrent.futures, os, pathlib, re, shlex, subprocess, sys, tempfile, threading, time


def skips(output):
    """A line for each test that was left out."""
    named = dict.fromkeys(re.findall(r"^\[  SKIPPED \] (?!\d+ test)(\S+)", output, re.M))  # cmocka lists them again
    return [*named, *re.findall(r"^NOT RUN:? (.*)", output, re.M), *re.findall(r"^(.*): skipped$", output, re.M)]


def counts(output, status):
    passed = sum(int(n) for n in re.findall(r"\[  PASSED  \] (\d+) test", output))
    failed = sum(int(n) for n in re.findall(r"\[  FAILED  \] [^\n]*?(\d+) test\(s\)", output))
    for p, f in re.findall(r"^\S+: (\d+) passed, (\d+) failed", output, re.M):
        passed, failed = passed + int(p), failed + int(f)
    if status == 0 and passed == 0 and failed == 0 and not skips(output):
        said = re.search(r"passed|PASSED", output)
        return (0, 1) if said else (1, 0)
    if status != 0 and failed == 0:
        failed = 1
    return passed, failed


def failures(output, status):
    """Which tests of a failed program, and what of their output says why: cmocka's, harness.py's, a sanitizer's words."""
    lines, found = output.splitlines(), []
    for i, line in enumerate(lines):
        if (m := re.match(r"\[  FAILED  \] (?!\d+ test)(\S+)", line)) and not any(f.split(": ")[0] == m[1] for f in found):  # cmocka lists them again
            errors = [l.split("--- ", 1)[-1] for l in lines[max(0, i - 12):i] if l.startswith(("[  ERROR   ]", "[   LINE"))]
            found.append(": ".join([m[1]] + errors[-2:]))
        elif m := re.match(r"FAIL  (\S+)", line):
            trace = lines[i + 1:i + 1 + next((n for n, l in enumerate(lines[i + 1:]) if not l), len(lines))]
            at = [t[1] for l in trace if (t := re.search(r"(?:test_\w+|_cases)\.py\", (line \d+)", l))]
            found.append(": ".join([m[1]] + at[:1] + trace[-1:]))
    if not found:
        bad = [l for l in lines if re.search(r"ERROR: \w+Sanitizer|runtime error|WARNING: ThreadSanitizer|^FAIL", l)]
        found.append(f"status {status}: {(bad or lines[-1:] or ['it said nothing'])[0].strip()}")
    return found


def shortened(line):
    """A failure's line begins with the test, and ends with the reason, so a long one loses its middle."""
    return line if len(line) <= 900 else f"{line[:400]} ... {line[-500:]}"


def name_of(command):
    """The program's path below build/unit or tests/, as two may have the same last name, and plain words after it."""
    words = [w for w in shlex.split(command) if not re.search(r"^\w+=|(^|/)(env|nice|python3)$", w)]
    return " ".join([re.sub(r"^(.*/)?(unit|tests)/", "", words[0]), *(w for w in words[1:] if re.fullmatch(r"\w+", w))])


def run(command, seconds, show, env=None):
    """Its output and status; 124 when it took too long."""
    p = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, env=env)
    late = threading.Timer(seconds, p.terminate)
    late.start()
    lines = []
    for line in p.stdout:
        lines.append(line.decode(errors="replace"))
        if show:
            print("  " + lines[-1], end="", flush=True)
    try:
        status = p.wait(30)
    except subprocess.TimeoutExpired:
        p.kill()
        status = p.wait()
    if not late.is_alive():
        lines.append("timed out\n")
        status = 124
    late.cancel()
    return "".join(lines), status


def run_sanitized(command, seconds, show):
    """The same, with the sanitizers' reports at the end of the output. LeakSanitizer can't look at a process that forbids tracing, as
    the daemon does. handle_segv=2 keeps the daemon from catching its own crashes."""
    with tempfile.TemporaryDirectory(prefix="violin-reports-") as folder:
        os.chmod(folder, 0o1777)  # the daemon isn't root
        options = f"log_path={folder}/report:print_stacktrace=1:detect_leaks=0:handle_segv=2:handle_sigbus=2:handle_sigfpe=2"
        output, status = run(command, seconds, show, {**os.environ, "ASAN_OPTIONS": options, "UBSAN_OPTIONS": options})
        reports = [f.read_text(errors="replace") for f in sorted(pathlib.Path(folder).iterdir(), key=os.path.getmtime)]
    if not reports:
        return output, status

    first = reports[0].split("Shadow bytes")[0].splitlines()[:80]
    summary = next((l for l in first if re.search("SUMMARY|runtime error", l)), "see above")
    return output + "\n".join([*first, "FAIL  sanitizers", f"{len(reports)} processes reported; the first: {summary}", ""]), status or 1


def main():
    ap = argparse.ArgumentParser()
    ap.add_argument("--results", required=True)
    ap.add_argument("--timeout", type=float, default=1800)
    ap.add_argument("--show", action="store_true")
    ap.add_argument("--sanitized", action="store_true")
    ap.add_argument("--jobs", type=int, default=1)
    ap.add_argument("suite")
    ap.add_argument("programs", nargs="*")
    a = ap.parse_args()
    total_p = total_f = 0
    failed, skipped = [], []

    def one(prog):
        began = time.monotonic()
        out, status = (run_sanitized if a.sanitized else run)(shlex.split(prog), a.timeout, a.show)
        return prog, out, status, time.monotonic() - began

    with concurrent.futures.ThreadPoolExecutor(a.jobs) as pool:
        for done in concurrent.futures.as_completed([pool.submit(one, prog) for prog in a.programs]):
            prog, out, status, took = done.result()
            p, f = counts(out, status)
            total_p, total_f = total_p + p, total_f + f
            name = name_of(prog)
            print(f"  {'ok  ' if not f else 'FAIL'} {name:44} {p:6} passed"
                  f"{f', {f} FAILED' if f else ''}  {took:.1f} s", flush=True)
            skipped += [f"{name}: {line}" for line in skips(out)]
            if f:
                failed += [shortened(f"{name}: {line}") for line in failures(out, status)]
            if f and not a.show:
                print("\n".join("      " + l for l in out.splitlines()[-120:]), flush=True)
    os.makedirs(a.results, exist_ok=True)
    with open(os.path.join(a.results, a.suite), "w") as fh:
        fh.write(f"{total_p} {total_f} {len(skipped)}\n")
    os.makedirs(a.results + ".failed", exist_ok=True)
    with open(os.path.join(a.results + ".failed", a.suite), "w") as fh:
        fh.writelines(line + "\n" for line in failed)
    for line in failed:
        print(f"  failed: {line}")
    for line in skipped:
        print(f"  skipped: {line}")
    print(f"{a.suite}: {total_p} passed, {total_f} failed" + (f", {len(skipped)} skipped" if skipped else ""))
    return 1 if total_f or not (total_p or skipped) else 0


if __name__ == "__main__":
    sys.exit(main())
