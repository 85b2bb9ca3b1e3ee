#!/usr/bin/env python3
"""mutants.py [agreement|handover|envmove|hostile|sizes|weeks|survive] ...: deliberately broken policies, each of which its test below build/tests must catch;
without arguments all of them (handover's take many minutes). SEEDS=400: of envmove and hostile.

A variant is one or more places in the sources changed, compiled alone and linked in front of build/libviolin.a; it is caught if
the test fails. A text that is not found exactly once means that the source has changed: the variant has to follow.

A failure counts only if the control passes the same run: the unchanged sources, compiled and linked in the same way."""
import functools, glob, os, re, subprocess, sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.environ.get("BUILD", os.path.join(ROOT, "build"))
CC = os.environ.get("CC", "gcc").split()
LIBS = "-lxenlight -lxenguest -lxenctrl -lxengnttab -lxentoollog -lxenstore -lsqlite3 -ljansson -lmnl -luv -lmicrohttpd -lsodium -lIPSec_MB -lcrypto -lzstd -llz4 -lxxhash -lyaml -lz -lcmocka -lm -pthread".split()
LIBS += subprocess.run("pkg-config --libs msgpack 2>/dev/null || pkg-config --libs msgpack-c", shell=True, stdout=subprocess.PIPE, text=True,
                       check=True).stdout.split()
SEEDS = os.environ.get("SEEDS", "400")

# Name; then file, text, what stands there instead: once, or again where places must agree.
HANDOVER = [
    ("GO before disk-complete", "policy/handover/source.c", "        if (h->wait == WAIT_NONE)\n            handover_send(s, h, MSG_SYNCED);",
     "        if (h->wait == WAIT_NONE)\n            check(s, now, h);",
     "policy/handover/dest.c", "h->state == (h->guest.n_disks ? HANDOVER_DEST_COMPLETE : HANDOVER_DEST_RESTORED) && h->wait == WAIT_NONE",
     "(h->state == HANDOVER_DEST_COMPLETE || h->state == HANDOVER_DEST_RESTORED) && h->wait == WAIT_NONE"),
    ("disk-complete is said before it is on the disk", "policy/handover/dest.c", "handover_persist(s, h, HANDOVER_DEST_COMPLETE);",
     "handover_persist(s, h, HANDOVER_DEST_COMPLETE), handover_send(s, h, MSG_COMPLETE);"),
    ("the mirror is not finished after the suspend", "policy/handover/source.c", "        handover_hv(s, h, HANDOVER_OP_FINISH);",
     "        h->op = HANDOVER_OP_FINISH;\n        disks_done(s, now, h, &(struct handover_event){.err = 0});",
     "policy/handover/source.c", "/* SUSPENDED is on the disk. */",
     "static void disks_done(struct handovers *, vi_time, struct handover *, const struct handover_event *);"),
    ("a mirror that isn't whole is gone on with", "policy/handover/source.c",
     "if (ev->err && (h->op == HANDOVER_OP_MIRROR || h->op == HANDOVER_OP_FINISH)) {", "if (ev->err && h->op == HANDOVER_OP_MIRROR) {",
     "policy/handover/source.c", "    if (ev->err) { /* the tick asks again */", "    if (ev->err && h->op != HANDOVER_OP_FINISH) {"),
    ("the guest is unpaused before its disk is the true one", "policy/handover/dest.c",
     "activate(s, h); if (h->guest.n_disks)", "activate(s, h); if (false)"),
    ("the old copy is not retired", "policy/handover/source.c", "        if (h->guest.n_disks)\n            handover_hv(s, h, HANDOVER_OP_RETIRE);\n        else\n", ""),
    ("what was made is not discarded", "policy/handover/dest.c", "    if (h->guest.n_disks && !h->disks_done)\n        handover_hv(s, h, HANDOVER_OP_DISCARD);\n    else\n", ""),
    ("the mirror is left when it is given up", "policy/handover/source.c",
     "h->guest.n_disks && !h->disks_done && !moves_otherwise(s, h)", "h->guest.n_disks > 9",
     "policy/handover/source.c", "h->guest.n_disks && !h->disks_done ? HANDOVER_OP_UNMIRROR : HANDOVER_OP_RESUME", "HANDOVER_OP_RESUME"),
    ("any old copy is built on", "policy/handover/dest.c", "!vi_id_is_zero(&k->since) && vi_id_equal(&bases[i], &k->since)",
     "!vi_id_is_zero(&bases[i])"),
    ("a mirror that stalls is waited for", "policy/handover/source.c",
     "        if (now >= h->until)\n            source_abort(s, now, h, \"copying its disks makes no progress\");\n        else\n", ""),
    ("a rebooted source trusts RESTORED", "policy/handover/source.c",
     "            source_abort(\n                s, now, h,\n                \"its disks were not complete at the destination when this host was restarted\");",
     "            check(s, now, h);",
     "policy/handover/dest.c", "h->state == (h->guest.n_disks ? HANDOVER_DEST_COMPLETE : HANDOVER_DEST_RESTORED) && h->wait == WAIT_NONE",
     "(h->state == HANDOVER_DEST_COMPLETE || h->state == HANDOVER_DEST_RESTORED) && h->wait == WAIT_NONE"),
    ("lost, and the source has given up: thrown away", "policy/handover/dest.c",
     "dest_decided(s, now, h, true, \"decided by an operator at the source\");",
     "dest_decided(s, now, h, false, \"decided by an operator at the source\");"),
]
ENVMOVE = [
    ("an ordered move is undone", "policy/envmove/census.c", "t->is.by_policy && !abroad->by_order", "!abroad->by_order"),
    ("a moment of capacity is enough", "policy/envmove/census.c", "fmax((double)cfg->cooldown, copy)", "0 * copy"),
    ("the policy moves a part", "policy/envmove/lead.c", "all.guests > l->plan.n ?", "false ?"),
    ("leases are not counted against each other", "policy/envmove/lease.c",
     "(void)envmove_leased(s, &kb, &pct);\n    return s->cfg.hooks.can_take(", "kb = 0, pct = 0;\n    return s->cfg.hooks.can_take("),
    ("a lease without a term", "policy/envmove/lease.c", "here(s, &e->guest) || now >= e->until", "here(s, &e->guest)"),
    ("limits are not looked at", "policy/envmove/room.c", "return r->at_home || !place", "return r->at_home || r->round < 9 || !place"),
    ("nobody takes over", "policy/envmove/lead.c", "if (unfinished(m, from))\n            envmove_taking_over(s, now, from, m);", ""),
    ("who takes over forgets that GO was said", "policy/envmove/going.c", "l->moved_any = true; /* GO was said */", "",
     "policy/envmove/going.c", "l->moved_any = m->flag;", "l->moved_any = false;"),
    ("GO is said before there is room", "policy/envmove/lead.c", "    if (now >= l->ask_next)\n        envmove_lead_ask(s, now, l);\n}\n\n/* Room", 
     "    for (unsigned i = 0; i < l->plan.n; i++)\n        l->plan.g[i].to = s->cfg.self;\n    envmove_going_begin(s, now, l);\n}\n\n/* Room"),
    ("every other lease is not counted", "policy/envmove/lease.c",
     "        if (s->lease[i].used && counts(s, &s->lease[i])) {", "        if (s->lease[i].used && counts(s, &s->lease[i]) && i % 2) {"),
    ("a lease's host forgets it at once", "policy/envmove/lease.c",
     "    e->phase = LEASE_LEASED;\n    expect(s, e, true);\n    say(s, now, e, &e->asker);", "    say(s, now, e, &e->asker);\n    let_go(s, e);"),
]
HOSTILE = [
    ("each host has a budget of its own", "policy/host/budget.c",
     "policy_budget_spent(p, now, &q->env, now);\n    }\n", "(void)q;\n    }\n"),
    ("who comes isn't counted, nor what is heard of", "policy/host/budget.c", "    while (k > 0)\n        policy_budget_spent(p, now, env, news[--k]);\n    return 0;",
     "    return 0;"),
    ("no turns: who sees moves left takes them", "policy/host/budget.c", "    if (left >= hosts)\n        return NULL;", "    if (left >= 1)\n        return NULL;"),
    ("no budget at all", "policy/host/budget.c", "left -= m->at[i] && now - m->at[i] < span;", "(void)span;"),
    ("what is promised may be given away", "policy/host/memory.c", "(int64_t)(p->cfg.reserve_kb + s->reserved_kb);", "(int64_t)p->cfg.reserve_kb;"),
    ("shrunk by what it uses now, not by the window's peak", "policy/host/lend.c", "(double)policy_peak_kb(g) / middle", "(double)g->used_kb / middle"),
    ("all guests lend", "policy/host/lend.c", "idle_above(p, now, g, least_kb(p, g))", "idle_above(p, now, g, 0)"),
    ("shares don't count", "policy/host/shares.c", "shares[k] = claim_of(s, &s->env[k], wants[k]);", "shares[k] = wants[k];"),
]
SLOW_LINK = ("policy/host/payoff.c", "if (link <= 0)", "if (true)")
FIXED_HORIZON = ("policy/host/shortage.c", "? lasted(p, p->relieves)", "? p->cfg.horizon")
SIZES = [
    ("a guest's weight is its whole entitlement", "policy/host/cpu.c", "v->s.weight[i] * e->factor", "g->entitlement * 2.56"),
    ("no copy takes longer than ten minutes at 50 MiB/s", *SLOW_LINK, *FIXED_HORIZON),
    ("the link's speed doesn't count", *SLOW_LINK),
    ("a shortage that lasts justifies no more", *FIXED_HORIZON),
    ("one guest must solve the whole shortage", "policy/host/move.c", "? LEAST_PART : 1", "? 1 : 1"),
    ("a domain's shortage that lasts justifies no more", "policy/envmove/look.c", "cfg.horizon = horizon(s);", ""),
    ("disks go to other domains for free", "policy/envmove/survey.c", "x.size_kb += policy_disk_kb(p, &x.uuid);", ""),
]
WEEKS = [
    ("a copy of a host speaks on", "peer/daemon/net/twin.c", "    if (a->copy != b->copy)\n        return a->copy ? 1 : -1;", "    if (a != b)\n        return -1;"),
    ("nobody is asked before a guest is started again", "peer/daemon/guests/whose.c", "    if (!w->known)\n        return ELSEWHERE_UNKNOWN;", "",
     "peer/common/keeper/may_run.c", "    if (f->host_is_copy)\n        return RUN_HOST_IS_COPY;", ""),
    ("warnings of a wrong clock stay", "peer/daemon/net/mesh.c", "daemon_now() - d->net->refused_at > REFUSED_FOR", "d->net->refused_at < 0"),
]
SURVIVE = [
    ("a lease keeps nobody out", "policy/survive/witness.c", "if (w->lease_until <= s->now ||", "if (w ||"),
    ("the lease ignores that clocks drift", "policy/survive/fencing.c", "* FASTEST_CLOCK / SLOWEST_CLOCK + LEASE_MARGIN", "+ LEASE_MARGIN"),
    ("the lease ignores that there is no watchdog", "policy/survive/fencing.c", "return watchdog ?", "return true ?"),
    ("a witness's restart ends its leases", "policy/survive/records.c", "s->now + memory.lease;", "s->now;"),
    ("one witness is a quorum", "policy/survive/entry.c", "majority(voters, e->old_voters) && majority(voters, e->new_voters)", "voters != 0"),
    ("an owner that hears nothing goes on renewing", "policy/survive/register.c", "is_due(s, r->quorum_at + s->cfg.tenure) ||", ""),
    ("a kept guest is taken", "policy/survive/taker.c", "(e->state == SURVIVE_KEPT && !has_taken(s, r) && !forced)", "false"),
    ("a guest is free before a quorum has KEPT", "policy/survive/fencing.c",
     "if (until != UNFENCED)", "if (until != UNFENCED && s->replica[i]->note.entry.state != SURVIVE_KEPT)"),
    ("the fence is armed while the witnesses are stopped", "policy/survive/owner.c",
     "r->note.entry.state == SURVIVE_KEPT || staying", "staying"),
    ("a restored store calls a guest free", "policy/survive/records.c", "r->note.free = false;", ";"),
    ("a copy is listed while it is made", "policy/survive/standbys.c",
     "e->disks ? mirror >= SURVIVE_MIRROR_WHOLE : is_ready(v)", "is_ready(v)"),
    ("writes go on before a quorum has dropped the copy", "policy/survive/owner.c", "if (may_unmirror(r))", "if (r)"),
    ("an owner that is cut off drops the copy", "policy/survive/standbys.c", "(!v->listed || r->quorum_at >= v->doomed_at)", "true"),
    ("an owner with a failed disk keeps the guest", "policy/survive/owner.c", "r->facts.known && r->facts.disk_failed", "false"),
    ("an owner with a full store keeps the guest", "policy/survive/owner.c", "if (is_stranded(s, r))", "if (false)"),
    ("guests start in any order", "policy/survive/owner.c", "&& !waits_for_another(s, r)", ""),
    ("the source resumes without its witnesses", "policy/survive/migration.c",
     "return !vi_id_equal(&r->note.target.id, handover);", "return true;"),
    ("the target runs the guest without its witnesses", "policy/survive/migration.c",
     "(owns_by_migration(s, r) && fencing_lets_run(s, r))", "true"),
    ("GO to a target that has lost its store", "policy/survive/migration.c", "invitation_begin(s, &r->target, &r->note.target);", ""),
    ("the target doesn't go on without GO", "policy/survive/migration.c", "r->open_at != VI_NEVER &&", "false &&"),
    ("a rebooted source waits for ever", "policy/survive/migration.c",
     "return v->state == HANDOVER_SOURCE_SUSPENDED || v->state == HANDOVER_SOURCE_SYNCED;", "return false;"),
    ("a late invitation outlasts the protection", "policy/survive/taker.c", "(ended || (", "((",
     "policy/survive/taker.c", "handover_find(s->cfg.handovers, &r->note.incoming, &v)", "true"),
    ("the guest runs before the mirror to its source holds", "policy/survive/migration.c",
     "(is_owner(r) && !swap_holds_guest(r) && !r->mirror_left)", "true"),
    ("the source's copy counts as equal after a reboot", "policy/survive/replica.c", "vi_id_equal(&r->note.boot, &s->boot);", "true;"),
    ("the source's copy doesn't stay", "policy/survive/swap.c", "r->offers_to_stay = !now.cannot_stay;", ""),
    ("a migration to the standby drops it", "policy/survive/swap.c", "r->ridden = partner->copy.id;", ";"),
    ("a migration to another host drops the standby", "policy/survive/migration.c", "&& !destination_holds_back(s, r, &v)", ""),
    ("a drained standby goes before it has a successor", "policy/survive/standbys.c", "worst == standbys_holder(r)", "false"),
    ("a drained standby isn't relieved at once", "policy/survive/standbys.c", "v->slow || v->drained ||", "v->slow ||"),
    ("a successor is listed before the writes are stopped", "policy/survive/standbys.c", "successor_freeze(s, r, v);", "v->whole = true;"),
    ("the writes are switched before a quorum has the successor", "policy/survive/successor.c",
     "r->chosen && survive_copy_is(&e->standby[0], &next->copy.host, &next->copy.id) && vi_id_is_zero(&e->standby[1].host)",
     "next->whole && e",
     "policy/survive/replica.c", "work == SURVIVE_FX_STAY || work == SURVIVE_FX_SWITCH ?",
     "work == SURVIVE_FX_SWITCH ? successor_of(r)->copy.id : work == SURVIVE_FX_STAY ?"),
    ("the standby outlasts a frozen successor", "policy/survive/successor.c", "next->succession == SUCCESSION_FROZEN && former_holds", "false"),
    ("a migration doesn't wait for the switch", "policy/survive/destination.c", "v == standbys_holder(r)", "v->listed",
     "policy/survive/destination.c", "!successor_is_frozen(r) &&", ""),
    ("an owner gets no time to return after an outage", "policy/survive/register.c", "note_outage(s, r, answered);", ""),
    ("a silent witness stays a voter", "policy/survive/voters.c",
     "r->quorum_at - v->heard > SILENT_TENURES * s->cfg.tenure", "false"),
]
# Of each test: its variants, and the environments that it is run with until one fails.
# What callers did while each had a chooser of its own.
AGREEMENT = [
    ("the plan ranks hosts without the guest's vCPUs, standby and replica", "policy/plan.c", "struct place_guest asks = g->asks;",
     "struct place_guest asks = {.disk_kb = g->asks.disk_kb};"),
    ("the plan sends two guests at a time, whatever the drain does", "policy/plan.c", "told ? told : USUAL_DEPARTURES", "USUAL_DEPARTURES"),
    ("no chooser knows disk space", "policy/host/mend.c", ".disk_kb = g->in.space_kb,", ""),
    ("a drain knows neither rules nor CPU features", "policy/host/drain.c", "place_for_drain(&asks,",
     "place_for_drain(&(struct place_guest){asks.kb, .disk_kb = asks.disk_kb, .crowds = true, .env = asks.env},"),
    ("packing looks only at the load", "policy/place/pack.c", "place_filter(g, h).reason", "h->load.free_kb < g->kb ? PLACE_MEMORY : PLACE_FITS"),
    ("a standby needs only memory", "policy/place/standby.c", "!place_fits(&without_cpu, h)", "h->load.free_kb < g->kb"),
]
TESTS = {
    "agreement": (AGREEMENT, [{}]),
    "handover": (HANDOVER, [{"ONLY": part, "PAIRS": pairs} for part, pairs in (("disk", "0"), ("back", "0"), ("stale", "0"), ("disk", "1"))]),
    "envmove": (ENVMOVE, [{"SEEDS": SEEDS}]),
    "hostile": (HOSTILE, [{"SEEDS": SEEDS}]),
    "sizes": (SIZES, [{"SEEDS": "1"}]),
    "survive": (SURVIVE, [{"FAILURES": "1"}, {"FAILURES": "1", "ONLY": "pairs", "SEEDS": "1000"}]),
    "weeks": (WEEKS, [{"SEEDS": "1", "SEED": str(seed)} for seed in range(1, 41)]),
}
# Where a test's main file is, if its folder has another name, and what the linker must know.
MAIN = {"sizes": "sim/peers/sizes_main", "agreement": "unit/policy/place/test_agreement"}
LAB = [path for folder in ("tests/sim/orders", "tests/sim/weeks", "statics/**") for path in glob.glob(f"{BUILD}/obj/{folder}/*.o", recursive=True)
       if not path.endswith(("_main.o", "/requests.o"))]
LINK = {"weeks": [f"-Wl,@{BUILD}/tests/weeks.wrapped", *(f"-Wl,--wrap={f}_step" for f in ("gossip", "mesh", "switch")), *LAB],
        "survive": ["-Wl,--defsym=__real_handovers_step=handovers_step"]}
STATIC = {"weeks": ["-l:" + os.path.basename(path) for path in glob.glob("/usr/lib/*/libuv*.a")[:1]]}  # as in orders.mk


def changed(changes):
    """The files with their changes; None if a place isn't there. How a text is broken into lines doesn't matter."""
    texts = {}
    for file, old, new in zip(changes[::3], changes[1::3], changes[2::3]):
        text = texts.get(file) or open(os.path.join(ROOT, file)).read()
        places = list(re.finditer(r"\s+".join(map(re.escape, old.split())), text))
        if len(places) != 1:
            return None
        texts[file] = text[:places[0].start()] + new.strip() + text[places[0].end():]
    return texts


def build(test, texts, out):
    objects = []
    os.makedirs(out, exist_ok=True)
    for name, text in texts.items():
        path = os.path.join(out, name.replace("/", "-"))
        with open(path, "w") as f:
            f.write(text)
        objects.append(path[:-2] + ".o")
        subprocess.run([*CC, "-std=c11", "-D_GNU_SOURCE", "-DLIBXL_API_VERSION=0x041400", "-O2", "-I.", "-w", "-c", path, "-o",
                        objects[-1]], cwd=ROOT, check=True)
    exe, main_file = os.path.join(out, test), MAIN.get(test, f"sim/{test}/{test}_main")
    subprocess.run([*CC, "-o", exe, *LINK.get(test, []), f"{BUILD}/obj/tests/{main_file}.o", *objects,
                    os.path.join(BUILD, "libsim.a"), os.path.join(BUILD, "libviolin.a"), *STATIC.get(test, []), *LIBS], cwd=ROOT, check=True)
    return exe


def failure(exe, environment):
    """What the test says when it fails; None."""
    try:
        r = subprocess.run([exe], cwd=ROOT, env=dict(os.environ, **environment), stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT if exe.endswith("agreement") else None, timeout=1800)
    except subprocess.TimeoutExpired:
        return "it never ends"
    lines = [l for l in r.stdout.decode(errors="replace").splitlines() if l.startswith(("SEED=", "ERROR: ")) or "CASE=" in l or "fails" in l]
    return (lines[0].strip() if lines else "it does not say why") if r.returncode else None


@functools.cache
def control(test):
    files = {file for _, *changes in TESTS[test][0] for file in changes[::3]}
    texts = {file: open(os.path.join(ROOT, file)).read() for file in sorted(files)}
    return build(test, texts, os.path.join(BUILD, "mutants", f"{test}-control"))


@functools.cache
def control_failure(test, run):
    return failure(control(test), TESTS[test][1][run])


def verdict(test, n, changes):
    """Is it caught, and by what?"""
    texts = changed(changes)
    if not texts:
        return False, "its place is not found"
    exe = build(test, texts, os.path.join(BUILD, "mutants", f"{test}-{n}"))
    for run, environment in enumerate(TESTS[test][1]):
        if why := failure(exe, environment):
            anyway = control_failure(test, run)
            return not anyway, f"the control fails, too: {anyway}" if anyway else why
    return False, "not caught"


def main():
    chosen = sys.argv[1:] or list(TESTS)
    if any(t not in TESTS for t in chosen):
        print(__doc__, file=sys.stderr)
        return 2
    passed = failed = 0
    for test in chosen:
        for n, (name, *changes) in enumerate(TESTS[test][0]):
            caught, why = verdict(test, n, changes)
            print(f"  {'ok  ' if caught else 'FAIL'} {test}, {name}: {why}", flush=True)
            passed += caught
            failed += not caught
    print(f"mutants: {passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
