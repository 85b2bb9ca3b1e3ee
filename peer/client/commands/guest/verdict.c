/* See verdict.h. Memory is judged first, because a lack of it also keeps disks and CPUs busy. */
#include "peer/client/commands/guest/verdict.h"

#include <math.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/text.h"

/* From here on a figure holds a guest back. deploy/doc/troubleshooting.md names them. */
#define STALL_PCT     2
#define REREAD_KIB_S  256
#define HELD_PCT      5
#define FULL_PART     0.95 /* of its memory, where no agent tells more */
#define CPU_WAIT_PART 0.1  /* of its demand, and at least of one CPU */
#define DISK_WAIT_PCT 20
#define LIMIT_PART    0.9 /* of a cap, its vCPUs or a bandwidth */
#define TRAFFIC_MIB_S 0.1 /* with less, a saturated device doesn't concern it */
#define RECENT_S      600

#define NEARLY_MIB 8 /* a balloon at rest may be so far from its target */
#define ROUND_MIB  128

#define SAY(text, ...) vi_text_add(text, VERDICT_TEXT, __VA_ARGS__)

const char *verdict_cause_name(enum verdict_cause cause)
{
    static const char *const names[] = {[CAUSE_UNKNOWN] = "unknown",
                                        [CAUSE_NOTHING] = "nothing",
                                        [CAUSE_MEMORY] = "memory",
                                        [CAUSE_CPU] = "cpu",
                                        [CAUSE_DISK] = "disk",
                                        [CAUSE_NETWORK] = "network",
                                        [CAUSE_NOT_RUNNING] = "not-running"};
    return names[cause];
}

static struct verdict_finding *find(struct guest_verdict *v, enum verdict_cause cause)
{
    VI_ASSERT(v->n_findings < VERDICT_FINDINGS);
    v->findings[v->n_findings].cause = cause;
    return &v->findings[v->n_findings++];
}

static char *note(struct guest_verdict *v)
{
    VI_ASSERT(v->n_notes < VERDICT_NOTES);
    return v->notes[v->n_notes++];
}

static bool is_recent(double age_s)
{
    return age_s > 0 && age_s < RECENT_S;
}

static bool reaches(double used, double limit)
{
    return limit > 0 && used >= LIMIT_PART * limit;
}

static bool is_in_state(const struct verdict_facts *f, const char *state)
{
    return !strcmp(f->state, state);
}

static void advise_relief(const struct verdict_facts *f, struct verdict_finding *x)
{
    if (is_in_state(f, "migrating")) {
        SAY(x->remedy, "Wait for the end of its migration.");
    } else if (f->can_migrate) {
        SAY(x->remedy, "Migrate it, if another host has the capacity.");
        SAY(x->command, "violin %smigrate %s", f->host_option, f->guest);
    } else {
        SAY(x->remedy, "It can't migrate now, so lessen the load on its host.");
    }
}

/* ---- memory ---- */

static void advise_memory(const struct verdict_facts *f, struct verdict_finding *x)
{
    const struct verdict_memory *m = &f->memory;
    double more_mib = ceil(1.5 * m->mib / ROUND_MIB) * ROUND_MIB;
    bool at_maximum = m->mib + NEARLY_MIB >= m->max_mib;

    if (is_in_state(f, "migrating")) {
        SAY(x->remedy, "It can't grow while it migrates. ");
        advise_relief(f, x);
    } else if (at_maximum) {
        SAY(x->remedy, "It has its maximum of %.0f MiB, so raise that.", m->max_mib);
        SAY(x->command, "violin %sguest set %s --%s %.0fM", f->host_option, f->guest,
            m->why_no_balloon[0] ? "memory" : "max-memory", more_mib);
    } else if (m->why_no_growth[0]) {
        SAY(x->remedy, "It can't grow, because %s.%s", m->why_no_growth,
            m->host_is_short ? " " : "");
        if (m->host_is_short)
            advise_relief(f, x);
    } else {
        if (m->why_no_balloon[0])
            SAY(x->remedy, "It isn't ballooned, because %s. You can also set its memory yourself.",
                m->why_no_balloon);
        else
            SAY(x->remedy,
                "It can still grow by itself. If this lasts or recurs, configure more memory.");
        SAY(x->command, "violin %sguest set %s --memory %.0fM", f->host_option, f->guest,
            fmin(more_mib, floor(m->max_mib)));
    }
}

/* Stalls alone prove nothing: they include the time in which the kernel clears up behind a scan. */
static bool thrashes(const struct verdict_memory *m)
{
    return m->thrashes || (m->stall_pct >= STALL_PCT && m->reread_kib_s >= REREAD_KIB_S);
}

static bool is_capped(const struct verdict_memory *m)
{
    return m->capped_kib_s >= REREAD_KIB_S;
}

static void judge_memory(const struct verdict_facts *f, struct guest_verdict *v)
{
    const struct verdict_memory *m = &f->memory;
    bool seems_full = m->reported && !m->has_agent && m->used_mib >= FULL_PART * m->mib;
    bool has_killed = is_recent(m->kill_age_s) && !is_capped(m);
    bool is_held = m->held_pct >= HELD_PCT;
    if (!thrashes(m) && !is_held && !has_killed && !seems_full)
        return;

    struct verdict_finding *x = find(v, CAUSE_MEMORY);
    SAY(x->text, "Memory %sholds %s back: ", seems_full ? "probably " : "", f->guest);
    if (thrashes(m))
        SAY(x->text,
            "it rereads %.1f MiB/s that didn't fit into its cache, and stalls %.0f %% of the time.",
            m->reread_kib_s / 1024, m->stall_pct);
    else if (is_held)
        SAY(x->text, "its agent holds programs %.0f %% of the time, until more has arrived.",
            m->held_pct);
    else if (has_killed)
        SAY(x->text,
            "its kernel killed a process %.0f s ago. Its log says whether the guest or only a "
            "cgroup was full.",
            m->kill_age_s);
    else
        SAY(x->text, "it has %.0f MiB, and uses %.0f MiB with its swap.", m->mib, m->used_mib);
    advise_memory(f, x);
}

static void judge_cgroups(const struct verdict_facts *f, struct guest_verdict *v)
{
    if (!is_capped(&f->memory))
        return;

    struct verdict_finding *x = find(v, CAUSE_MEMORY);
    SAY(x->text,
        "Memory holds a container or service in %s back: it is at its own limit, and rereads %.1f "
        "MiB/s that didn't fit into its cache.",
        f->guest, f->memory.capped_kib_s / 1024);
    SAY(x->remedy, "A larger guest wouldn't help. Raise that limit in the guest, as with "
                   "`systemctl set-property UNIT MemoryMax=SIZE`.");
}

/* ---- CPU, disk and network ---- */

/* Either domain may be reading this, so each is told its own command. */
static void blame_lender(const struct verdict_facts *f, bool at_limit, struct verdict_finding *x)
{
    const struct verdict_lending *l = &f->lending;

    SAY(x->text, "it is a visitor in %s, and gets %.0f %% of a CPU. ", l->lender, f->cpu.used_pct);
    if (at_limit)
        SAY(x->text, "%s allows all guests of %s %g CPU(s).", l->lender, l->home,
            l->limit_pct / 100);
    else
        SAY(x->text, "The own guests of %s come first, and it waits for %.0f %% more.", l->lender,
            f->cpu.wait_pct);
    SAY(x->remedy,
        "In %s, `violin federate %s %s` gives it more. `violin env move %s %s` brings it home.",
        l->lender, l->home, at_limit ? "--cpu PERCENT" : "--cpu-share PERCENT", f->environment,
        l->home);
}

static void judge_cpu(const struct verdict_facts *f, struct guest_verdict *v)
{
    const struct verdict_cpu *c = &f->cpu;
    bool at_cap = c->cap_pct < 100 * c->vcpus && reaches(c->used_pct, c->cap_pct);
    bool waits =
        c->wait_cause[0] || c->wait_pct >= CPU_WAIT_PART * fmax(c->used_pct + c->wait_pct, 100);
    if (!at_cap && !waits && !reaches(c->used_pct, 100 * c->vcpus))
        return;

    struct verdict_finding *x = find(v, CAUSE_CPU);
    double more_vcpus = fmin(2 * c->vcpus, ceil(c->host_pct / 100));
    SAY(x->text, "CPU holds %s back: ", f->guest);
    if (at_cap ? f->lending.limit_pct > 0 : waits && !c->wait_cause[0] && f->lending.lender[0]) {
        blame_lender(f, at_cap, x);
    } else if (at_cap) {
        SAY(x->text, "it has reached its cap of %.0f %% of a CPU.", c->cap_pct);
        SAY(x->remedy, "Lift the cap, on its host.");
        if (!f->by_uuid)
            SAY(x->command, "xl sched-credit2 -d %s -c 0", f->guest);
    } else if (c->wait_cause[0]) {
        SAY(x->text, "it waits for %.0f %% of a CPU beside idle ones, because %s.", c->wait_pct,
            c->wait_cause);
        SAY(x->remedy, "On its host, %s.", c->wait_remedy);
    } else if (waits) {
        SAY(x->text, "it gets %.0f %% of a CPU, and waits for %.0f %% more.", c->used_pct,
            c->wait_pct);
        advise_relief(f, x);
    } else if (more_vcpus > c->vcpus) {
        SAY(x->text, "each of its vCPUs is busy.");
        SAY(x->remedy, "If its programs can use more vCPUs, add some, and then stop and start it.");
        SAY(x->command, "violin %sguest set %s --vcpus %.0f", f->host_option, f->guest, more_vcpus);
    } else {
        SAY(x->text, "each of its vCPUs is busy, and its host has no more CPUs.");
        SAY(x->remedy, "It needs a larger host, or less work.");
    }
}

static void judge_disk(const struct verdict_facts *f, struct guest_verdict *v)
{
    const struct verdict_disk *k = &f->disk;
    bool waits = k->wait_pct >= DISK_WAIT_PCT;
    bool uses_hosts_disk = k->mib_s >= TRAFFIC_MIB_S || (waits && k->mib_s > 0);
    bool waits_for_rereads = thrashes(&f->memory) || is_capped(&f->memory);

    if (k->saturated && uses_hosts_disk) {
        struct verdict_finding *x = find(v, CAUSE_DISK);
        SAY(x->text,
            "The disk holds %s back: its host's disk is saturated, and it gets %.1f MiB/s.",
            f->guest, k->mib_s);
        advise_relief(f, x);
    } else if (waits && !waits_for_rereads) {
        struct verdict_finding *x = find(v, CAUSE_DISK);
        SAY(x->text, "The disk holds %s back: its programs wait for it %.0f %% of the time.",
            f->guest, k->wait_pct);
        SAY(x->remedy, "Find them with `iotop` in the guest, or use faster storage. A protected "
                       "guest also waits for its standby.");
    }
}

static void judge_network(const struct verdict_facts *f, struct guest_verdict *v)
{
    const struct verdict_network *n = &f->network;
    bool at_hosts_limit = reaches(n->environment_mib_s, n->host_limit_mib_s);
    bool at_limit = at_hosts_limit || reaches(n->environment_mib_s, n->environment_limit_mib_s);

    if (n->saturated && n->sent_mib_s + n->received_mib_s >= TRAFFIC_MIB_S) {
        struct verdict_finding *x = find(v, CAUSE_NETWORK);
        SAY(x->text,
            "The network holds %s back: its host's uplink is saturated, and it gets %.1f MiB/s.",
            f->guest, n->sent_mib_s + n->received_mib_s);
        advise_relief(f, x);
    } else if (at_limit && n->sent_mib_s >= TRAFFIC_MIB_S) {
        /* It isn't certain, because traffic within the host is counted, but not limited. */
        struct verdict_finding *x = find(v, CAUSE_NETWORK);
        double limit = at_hosts_limit ? n->host_limit_mib_s : n->environment_limit_mib_s;

        SAY(x->text,
            "The network probably holds %s back: the guests of %s on its host send %.1f MiB/s, and "
            "may send %.0f to other hosts.",
            f->guest, f->environment, n->environment_mib_s, limit);
        SAY(x->remedy, "Raise %s.",
            at_hosts_limit ? "its host's setting `overlay-bandwidth`" : "the environment's limit");
        if (!at_hosts_limit)
            SAY(x->command, "violin %senv limit %s %.0f", f->host_option, f->environment,
                2 * limit);
    } else if (n->datapath[0] && n->sent_mib_s + n->received_mib_s >= TRAFFIC_MIB_S) {
        /* Nor is this certain, because traffic within the host doesn't pass the data path. */
        struct verdict_finding *x = find(v, CAUSE_NETWORK);

        SAY(x->text,
            "The network probably holds %s back: its host's data path is the bottleneck, and %s.",
            f->guest, n->datapath);
        SAY(x->remedy, "%s.", n->datapath_remedy);
    }
}

/* ---- the whole ---- */

static void note_agent(const struct verdict_memory *m, struct guest_verdict *v)
{
    bool is_ballooned = !m->why_no_balloon[0];

    if (!m->reported && m->why_no_balloon[0])
        SAY(note(v), "Its use of memory isn't known, because %s%s", m->why_no_balloon,
            vi_text_ending(m->why_no_balloon, "?") ? "" : ".");
    else if (!m->has_agent)
        SAY(note(v), "It has no agent that tells whether programs wait for memory or a disk: "
                     "install violin-guest.");
    else if (is_ballooned && !strcmp(m->hold_scope, "nothing"))
        SAY(note(v), "Its agent can hold nothing back, so a sudden job may be killed before memory "
                     "arrives. Holds are switched off, or it lacks cgroup v2.");
    else if (is_ballooned && !strcmp(m->hold_scope, "guest"))
        SAY(note(v), "Its agent is set to stop the whole guest while memory arrives.");
}

static void note_the_rest(const struct verdict_facts *f, struct guest_verdict *v)
{
    bool has_traffic = f->network.sent_mib_s + f->network.received_mib_s >= TRAFFIC_MIB_S;

    if (is_recent(f->memory.hold_age_s) && f->memory.held_pct < HELD_PCT)
        SAY(note(v), "Programs waited for memory %.0f s ago: see `violin history %s`.",
            f->memory.hold_age_s, f->guest);
    if (!v->n_findings && reaches(f->cpu.used_pct, 100))
        SAY(note(v), "It has idle vCPUs, but a program with one thread may be at its limit.");
    if (f->lending.visitors[0])
        SAY(note(v), "On its host, visitors use %.0f %% of a CPU: %s.", f->lending.visitors_pct,
            f->lending.visitors);
    if (is_in_state(f, "migrating"))
        SAY(note(v), "It is migrating, which may slow it down.");
    if (has_traffic && !f->network.watched)
        SAY(note(v), "The load of its host's uplink isn't known: set `uplink-speed` there.");
}

static void judge_state(const struct verdict_facts *f, struct guest_verdict *v)
{
    struct verdict_finding *x = find(v, CAUSE_NOT_RUNNING);

    SAY(x->text, "%s is %s", f->guest, f->state);
    if (f->reason[0])
        SAY(x->text, " (%s)", f->reason);
    SAY(x->text, ", so nothing can be measured.");

    if (!strcmp(f->reason, "left-to-xl")) {
        SAY(x->remedy, "Start it with `xl create` on its host.");
    } else if (is_in_state(f, "off")) {
        SAY(x->remedy, "Start it.");
        SAY(x->command, "violin %sguest start %s", f->host_option, f->guest);
    } else if (is_in_state(f, "paused") && !f->reason[0]) {
        SAY(x->remedy, "Unless `violin status` on its host warns of it, unpause it there.");
        if (!f->by_uuid)
            SAY(x->command, "xl unpause %s", f->guest);
    } else if (f->reason[0]) {
        SAY(x->remedy, "`violin status` on its host says more.");
    }
}

static void judge_figures(const struct verdict_facts *f, struct guest_verdict *v)
{
    judge_memory(f, v);
    judge_cgroups(f, v);
    judge_cpu(f, v);
    judge_disk(f, v);
    judge_network(f, v);
    note_agent(&f->memory, v);
    note_the_rest(f, v);
    if (v->n_findings)
        return;

    if (f->memory.reported)
        SAY(find(v, CAUSE_NOTHING)->text, "Nothing that Violin measures holds %s back.", f->guest);
    else
        SAY(find(v, CAUSE_UNKNOWN)->text,
            "Its host's CPU, disk and network don't hold %s back, but its memory may.", f->guest);
}

void verdict_judge(const struct verdict_facts *f, struct guest_verdict *v)
{
    bool runs = is_in_state(f, "running") || is_in_state(f, "migrating") ||
                (is_in_state(f, "stopping") && !f->reason[0]);
    bool is_undecided = !strcmp(f->reason, "undecided"); /* it is suspended meanwhile */

    memset(v, 0, sizeof *v);
    if (is_in_state(f, "unknown"))
        SAY(find(v, CAUSE_UNKNOWN)->text,
            "The state of %s isn't known: see `violin status` on its host.", f->guest);
    else if (!runs || is_undecided)
        judge_state(f, v);
    else if (!f->environment[0])
        SAY(find(v, CAUSE_UNKNOWN)->text,
            "%s is in no environment, so Violin doesn't measure what holds it back.", f->guest);
    else if (!f->measured)
        SAY(find(v, CAUSE_UNKNOWN)->text, "%s hasn't been measured yet: ask again in a moment.",
            f->guest);
    else
        judge_figures(f, v);
}
