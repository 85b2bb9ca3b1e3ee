"""Rules about a C file's text: what pure files may call, who steps a core, how long things may grow."""
import os, re

PURE_FORBIDDEN = re.compile(
    r"#include <(uv\.h|sys/socket\.h|sys/select\.h|poll\.h|pthread\.h|fcntl\.h|unistd\.h|time\.h|sys/time\.h"
    r"|netinet/.*|arpa/.*|linux/.*|net/.*|libxl.*|xenstore\.h)>"
    r"|\b(time|clock_gettime|gettimeofday|rand|random|srand|getrandom|randombytes_buf"
    r"|randombytes_random|vi_clock_boottime|vi_clock_wall|fopen|printf|fprintf|getenv)\s*\(")

# gossip/, overlay/, policy/ and xen/ are pure but for these; of peer/ only PURE is.
SYSTEM = ["overlay/session/netaddr", "overlay/datapath/", "overlay/bulk/", "overlay/pack/library", "overlay/pack/spares", "xen/images", "xen/disks/", "xen/libxl/", "xen/simulated/",
          "xen/stream/check_main", "xen/xl_file_find", "xen/shared/", "xen/anchors", "xen/walk", "xen/consoles",
          "xen/xenstore_list"]
PURE = ["overlay/datapath/gso", "overlay/datapath/vnet", "overlay/datapath/pmtu", "overlay/datapath/flows", "overlay/datapath/fair",
        "overlay/datapath/parcel", "overlay/datapath/spread", "overlay/datapath/shares", "overlay/datapath/held",
        "peer/daemon/ethernet/bottleneck",
        "overlay/datapath/reassembly", "overlay/datapath/health", "overlay/bulk/stream", "overlay/bulk/outbox", "xen/disks/host/blocks",
        "xen/simulated/model", "xen/disks/store/record", "xen/disks/pool/delta_parse", "xen/disks/pool/lvm_parse",
        "xen/shared/mark", "xen/disks/copy/wire", "xen/disks/copy/damage", "xen/libxl/guest_memory", "xen/libxl/kept_disks",
        "xen/disks/verify/digest_wire", "peer/daemon/disks/verify/ledger",
        "peer/root/saved/checksum", "peer/root/saved/format", "peer/common/methods/failure", "peer/common/operation/", "peer/client/commands/guest/verdict."]

# Only the owner steps a core; everybody may ask it.
STEPS = {"gossip_step": ("peer/daemon/net/", "peer/daemon/federation/"), "mesh_step": ("peer/daemon/net/", "peer/client/setup/"),
         "switch_step": ("peer/daemon/ethernet/",), "handovers_step": ("peer/daemon/handover/",), "policy_step": ("peer/daemon/policy/",),
         "envmoves_step": ("peer/daemon/envmove/",), "survive_step": ("peer/daemon/protect/",), "sleep_step": ("peer/daemon/sleep/",)}
STEP = re.compile(r"\b(" + "|".join(STEPS) + r")\s*\(")

# A search that isn't bound to the beginning of a line also finds its words inside a value.
SEARCHES_OPTIONS = re.compile(r"\bstrstr\([\w.>-]*options,")
# A sentence is for people, and may be reworded. Only those of other programs, and those of peer/base/phrases.h, have no code beside them.
SEARCHES_SENTENCE = re.compile(r'\bstrstr\([\w.>-]*\b(why|detail|error|refusal|sentence), (""|(?!PHRASE_)[A-Z])')

# Only the matcher decides which host may take a guest, and which is best. Its parts that would make a second chooser stay in it,
# and only the files in CHOOSERS apply it to a list of hosts by a loop of their own.
MATCHER = "policy/place/"
OF_MATCHER = re.compile(r"\b(policy_rule_against|place_by_\w+)\s*\(")
FILTERS = re.compile(r"\b(place_filter|place_fits|place_permits|place_is_better|place_request_filter|place_slots)\s*\(")
COMPARES_MEMORY = re.compile(r"(?<!\bp->)load(\.|->)free_kb\s*[<>]=?\s")  # p->load is the policy's own host
CHOOSERS = ("policy/plan.c", "policy/envmove/plan.c", "policy/sleep/plan.c", "policy/turns/",
            *(f"policy/host/{name}.c" for name in "destination drain order seek whynot growth/borrowed job/gather".split()),
            *(f"peer/daemon/{name}.c" for name in ("places/rules", "provision/visitors")),
            "peer/daemon/provision/place/")

MAX_FILE, MAX_FUNCTION, MAX_LINE = 800, 70, 100
LIVE_ON_MOST = 285  # variables that keep their value between calls: they hide state, and the number may only fall
LIVES_ON = re.compile(r"^\s+static (?!const\b)(?!inline\b)[^()]*(;|=)")


def code_only(text):
    """The text without comments and strings, line by line where it was."""
    def blank(m):
        return re.sub(r"[^\n]", " ", m.group(0))
    text = re.sub(r'"(\\.|[^"\\\n])*"|/\*.*?\*/|//[^\n]*', lambda m: '""' if m.group(0)[0] == '"' else blank(m), text, flags=re.S)
    return text


def is_pure(path):
    if any(path.startswith(p) for p in PURE):
        return True
    return path.split("/")[0] in ("gossip", "overlay", "policy", "xen") and not any(path.startswith(s) for s in SYSTEM)


def check(path, text, say):
    pure, inside = is_pure(path), False
    raw = text.splitlines()
    if len(raw) > MAX_FILE:
        say(len(raw), f"{len(raw)} lines; {MAX_FILE} at most")
    for n, line in enumerate(raw, 1):
        if len(line) > MAX_LINE:
            say(n, f"{len(line)} characters; {MAX_LINE} at most: make format")
    begins = 0
    for n, line in enumerate(code_only(text).splitlines(), 1):
        m = PURE_FORBIDDEN.search(line) if pure else None
        if m and (m.group(1) or not line.lstrip().startswith("#include")):
            say(n, f"a pure file may not use {m.group(0).strip()}")
        m = STEP.search(line)
        if m and line[0] in " \t" and path.startswith("peer/") and not path.startswith(STEPS[m.group(1)]):
            say(n, f"{m.group(1)}() is called by {' and '.join(STEPS[m.group(1)])} only")
        if not path.startswith((MATCHER, "tests/")):
            if m := OF_MATCHER.search(line):
                say(n, f"{m.group(1)}() belongs to the matcher: use place_choose() or place_permits()")
            if (FILTERS.search(line) or COMPARES_MEMORY.search(line)) and not path.startswith(CHOOSERS):
                say(n, f"a second chooser of hosts: use place_choose(), and see {MATCHER}README.md")
        if SEARCHES_OPTIONS.search(line) and not path.startswith("tests/"):
            say(n, "use hv_option() or guest_has_fact() to search a guest's options")
        if SEARCHES_SENTENCE.search(line) and not path.startswith("tests/"):
            say(n, "decide by an error's code, not by its words")
        if line == "{":
            begins, inside = n, True
        elif line == "}" and inside:
            if n - begins > MAX_FUNCTION:
                say(begins, f"a function of {n - begins} lines; {MAX_FUNCTION} at most")
            inside = False


def lives_on(text):
    """How many variables live on inside functions: static and not const."""
    return sum(1 for line in code_only(text).splitlines() if LIVES_ON.match(line))


SHARED = {"loop", "cfg", "me", "rng", "started", "stopping"}  # of struct daemon; all else in it is a pointer to a part


def check_daemon(text, say):
    """struct daemon has what everybody shares, and one pointer a folder."""
    body = re.search(r"^struct daemon \{(.*?)^\};", text, re.S | re.M)
    if not body:
        say(1, "struct daemon isn't where the lint looks for it")
        return
    first = text.count("\n", 0, body.start(1))
    for n, line in enumerate(code_only(body.group(1)).splitlines(), 1):
        m = re.match(r"\s+[\w ]+?(\*?)(\w+)(\[.*)?;", line)
        if m and not m.group(1) and m.group(2) not in SHARED:
            say(first + n, f"struct daemon: `{m.group(2)}` belongs to one of the folders")


DEFINED = re.compile(r"^(?!static|typedef|extern|struct \w+ \{)[a-z][\w *]*?\b(\w+)\((?:[^;{}]|\n)*?\)\n\{", re.M)


def uncalled(texts):
    """(file, line, name) of functions that no other file mentions, tests included: they are static, or of no use."""
    words = {path: set(re.findall(r"\w+", code_only(text))) for path, text in texts.items()}
    where = {}
    for path, names in words.items():
        for name in names:
            where.setdefault(name, set()).add(path)
    pasted = tuple({m for text in texts.values() for m in re.findall(r"\b(\w+)##", text)}) or ("##",)  # names that macros put together
    in_macros = {name for text in texts.values() for macro in re.findall(r"^#define (?:.*\\\n)*.*", text, re.M)
                 for name in re.findall(r"\w+", macro)}
    for path, text in texts.items():
        if path.startswith("tests/"):
            continue
        for m in DEFINED.finditer(text):
            users = {p for p in where.get(m.group(1), ()) if p != path and not p.endswith(".h")}
            if not users and m.group(1) != "main" and m.group(1) not in in_macros and not m.group(1).startswith(pasted):
                yield path, text.count("\n", 0, m.start()) + 1, m.group(1)
