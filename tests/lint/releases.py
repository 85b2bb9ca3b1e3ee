"""No source, test or page mentions an earlier release: the code knows one protocol, and one form of stored data.

Where data can't be converted, describe its form, as in "a grant without a list of guests"."""
import fnmatch
import re

MAY_MENTION = [
    "deploy/CHANGELOG.md",
    # the conversions, and their checks
    "peer/daemon/convert/*", "xen/disks/convert_stored.c", "tests/unit/peer/daemon/convert/*",
    "tests/net/upgrades.mk", "tests/net/releases.py", "tests/net/check_*upgrade.py", "tests/net/check_interface.py",
    # the package's refusal, which must name the release that it needs
    "deploy/debian/violin.preinst", "deploy/debian/build.sh",
    "tests/lint/releases.py",
]

# A blank stands for whatever may separate two words: also an underscore, or a line's end in a comment or a string.
PHRASES = [
    r"(earlier|older|old|previous|former) (releases?|violin)",
    r"(earlier|older|previous) versions?",
    r"older (peer|host|agent|daemon|client|program)s?",
    r"released (peer|host|agent|daemon|client|program)s?",
    r"(release|version) before",
    r"(releases?|violin|(peer|host|agent)s? of) 0\.\d+",
    r"(?<!\.)0\.\d+ (or|and) (earlier|before|later)",
    r"f6a4215|7f67843|0773e67|441c426|bab61bb|0b65f928?",
]
MENTION = re.compile(r"(?<![a-z0-9])(" + "|".join(PHRASES).replace(" ", r'[\s*#"_]+') + r")(?![a-z0-9])", re.I)


def check(path, text, say):
    if any(fnmatch.fnmatch(path, pattern) for pattern in MAY_MENTION):
        return
    for m in MENTION.finditer(text):
        say(text.count("\n", 0, m.start()) + 1,
            f"`{' '.join(m[0].split())}`: only the conversions and the changelog may mention an earlier release")
