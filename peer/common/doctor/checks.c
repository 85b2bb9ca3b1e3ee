/* Judges what was read about a host: each function adds what it finds. Pure. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/common/doctor/doctor.h"

#define CLOCK_APART   5.0  /* seconds between two hosts' clocks; NTP keeps them within 0.1 */
#define FREE_MIB      64.0 /* the database and its log need less than that */
#define FREE_FILES    64.0
#define NAMES_LISTED  3  /* of hosts in one sentence */
#define PATH_ROUNDING 8U /* sizes between two probes (overlay/datapath/pmtu.h) */

const struct doctor_module doctor_modules[DOCTOR_MODULES] = {
    {"nf_tables", false}, {"loop", true}, {"dm-mod", true},     {"dm-mirror", true},
    {"dm-delay", true},   {"nbd", true},  {"dm-snapshot", true}};

/* ---- writing a finding ---- */

/* Returns the finding for effect and remedy. When the list is full, the last one is replaced. */
__attribute__((format(printf, 3, 4))) static struct finding *
add(struct findings *out, const char *check, const char *fmt, ...)
{
    struct finding *f = &out->finding[out->n < FINDINGS_MAX ? out->n++ : FINDINGS_MAX - 1];
    memset(f, 0, sizeof *f);
    snprintf(f->check, sizeof f->check, "%s", check);
    VI_FORMAT_ARGUMENTS(f->what, sizeof f->what, fmt);
    return f;
}

__attribute__((format(printf, 3, 4))) static void advise(struct finding *f, const char *effect,
                                                         const char *fmt, ...)
{
    snprintf(f->effect, sizeof f->effect, "%s", effect);
    VI_FORMAT_ARGUMENTS(f->remedy, sizeof f->remedy, fmt);
}

__attribute__((format(printf, 2, 3))) static void unchecked(struct findings *out, const char *fmt,
                                                            ...)
{
    if (out->n_unchecked == UNCHECKED_MAX)
        return;
    VI_FORMAT_ARGUMENTS(out->unchecked[out->n_unchecked], sizeof out->unchecked[0], fmt);
    out->n_unchecked++;
}

/* Adds a finding in the words that the peer has for the same trouble. */
static struct finding *add_known(struct findings *out, const char *check)
{
    const struct advice *a = doctor_advice(check);
    struct finding *f = add(out, check, "%s", a->what ? a->what : "");
    advise(f, a->effect, "%s", a->remedy);
    f->critical = a->critical;
    return f;
}

/* Does the running peer warn of this already? */
static bool warned_of(const struct doctor_facts *f, const char *word)
{
    for (unsigned i = 0; i < f->n_warnings; i++)
        if (strstr(f->warning[i].what, word))
            return true;
    return false;
}

/* ---- the peer and its settings ---- */

static void check_settings(const struct doctor_facts *f, struct findings *out)
{
    for (unsigned i = 0; i < f->n_config; i++)
        if (!warned_of(f, f->config[i]))
            advise(add(out, "settings", "%s", f->config[i]),
                   "The peer may not start, or guests may lack what the setting is for.",
                   "Correct %s; `violin config check` tests it, and `systemctl restart violin` "
                   "uses it.",
                   f->config_file);
}

static void check_peer(const struct doctor_facts *f, struct findings *out)
{
    static const char *const still =
        "Guests run on, but get no more memory or CPU, can't migrate, and don't reach guests on "
        "other hosts.";
    if (f->peer == PEER_UNKNOWN)
        unchecked(out, "the running peer: the settings don't say at which socket it answers; name "
                       "it with `-s`");
    if (f->peer == PEER_DENIED)
        unchecked(out, "what the running peer warns of: use root, or a member of its group");
    if (f->peer == PEER_RUNS && f->running[0] && strcmp(f->running, f->installed) != 0)
        advise(add(out, "peer", "the peer that runs is version %s, and %s is installed", f->running,
                   f->installed),
               "What the new version mends isn't mended yet.", "systemctl restart violin");
    if (f->peer == PEER_STUCK) {
        advise(add(out, "peer", "the peer runs, but doesn't answer"), still,
               "`violin trace`, if it answers, and `journalctl -u violin` are worth a report; then "
               "`systemctl restart violin`.");
        out->finding[out->n - 1].critical = true;
    }
    if (f->peer != PEER_SILENT)
        return;
    if (f->in_domain == ANSWER_NO)
        advise(add(out, "domain", "this host is in no domain yet"),
               "Violin does nothing for its guests.",
               "`violin init --domain NAME` on the first host, `violin join TOKEN` on every other");
    else
        advise(add(out, "peer", "the peer doesn't run"), still,
               "`systemctl start violin`; `journalctl -u violin` says why it ended.");
    out->finding[out->n - 1].critical = f->in_domain != ANSWER_NO;
    if (f->port[0])
        advise(add(out, "port", "%s", f->port), "The peer can't start.",
               "`ss -lptun 'sport = :%ld'` shows which program has the port.", f->port_number);
    unchecked(out, "whether other members reach this host, and whether the packet filter lets "
                   "guests' frames pass: only the running peer can test that");
}

/* What the peer itself warns of, in its own words. */
static void check_warnings(const struct doctor_facts *f, struct findings *out)
{
    for (unsigned i = 0; i < f->n_warnings; i++) {
        struct finding *x = add(out, f->warning[i].check, "%s", f->warning[i].what);
        *x = f->warning[i];
    }
}

/* ---- the clock ---- */

static const char clocks_differ[] =
    "When hosts' clocks differ, certificates seem expired or not valid yet, and the hosts refuse "
    "each other: guests can't migrate or reach each other.";

static void check_clock(const struct doctor_facts *f, struct findings *out)
{
    const double day = 86400;
    if (f->clock_kept == ANSWER_NO)
        advise(add(out, "clock", "nothing keeps this host's clock right"), clocks_differ,
               "`apt install systemd-timesyncd`, or `timedatectl set-ntp true` if it is installed");
    if (f->cert_from > 0 && f->now < f->cert_from)
        advise(add(out, "clock",
                   "this host's certificate isn't valid before %.1f days from now: its clock is "
                   "behind",
                   (f->cert_from - f->now) / day),
               clocks_differ,
               "`timedatectl` shows the time; `timedatectl set-ntp true` corrects it");
    if (f->peer != PEER_RUNS && f->cert_until > 0 && f->now > f->cert_until)
        advise(add(out, "certificate",
                   "this host's certificate ended %.1f days ago, or its clock is ahead",
                   (f->now - f->cert_until) / day),
               "No other host talks to this one, so guests here don't reach those of other hosts.",
               "If `timedatectl` shows the right time, use `violin join TOKEN` with a new token.");
}

static void check_keys(const struct doctor_facts *f, struct findings *out)
{
    static const char lost[] = "Without it no host can be given the right to invite, revoke or "
                               "renew, and certificates run out.";
    if (f->identity[0])
        advise(add(out, "keys", "%s", f->identity), "The peer can't start.",
               "`man violin-troubleshooting` has the steps for each file.");
    if (f->authority_unsaved)
        advise(add(out, "keys",
                   "this host has the only key of the domain's authority, and no backup of it was "
                   "made"),
               lost, "`violin authority export FILE`, and keep the file on another machine.");
    if (f->authority_damaged)
        advise(add(out, "keys", "the authority's key on this host is damaged"), lost,
               "`violin authority import FILE` brings it back from its backup.");
}

/* ---- the system ---- */

static void check_modules(const struct doctor_facts *f, struct findings *out)
{
    bool unknown = false;
    for (unsigned i = 0; i < DOCTOR_MODULES; i++) {
        const struct doctor_module *m = &doctor_modules[i];
        if (f->witness_only || (m->disks && f->simulated))
            continue;
        unknown |= f->modules[i] == ANSWER_UNKNOWN;
        if (f->modules[i] == ANSWER_NO)
            advise(add(out, "modules", "the kernel module %s isn't loaded", m->name),
                   !strcmp(m->name, "dm-snapshot") ? "Guests of this host can't be backed up."
                   : m->disks ? "Disks that migrate with their guests can't be used on this host."
                              : "Guests are kept from their host's own addresses less strictly.",
                   "`modprobe %s`; `systemctl restart systemd-modules-load` loads all that Violin "
                   "needs, if its file in modules-load.d is installed.",
                   m->name);
    }
    if (unknown)
        unchecked(out, "kernel modules: this kernel doesn't list them");
}

static void check_xen(const struct doctor_facts *f, struct findings *out)
{
    if (f->simulated)
        return;
    if (f->xen == ANSWER_NO)
        advise(add(out, "hypervisor", "this isn't dom0 of a running Xen"),
               "There are no guests that Violin could keep.",
               "`apt install xen-system-amd64`, then reboot, and choose Xen in the boot menu. "
               "If this machine is only a witness, set `hypervisor = \"none\"`.");
    if (f->dom0_all == ANSWER_YES)
        add_known(out, "dom0");
}

/* Debian's xendomains saves all guests when the host shuts down, and restores them when it boots,
 * even if they run elsewhere by then. */
static void check_xendomains(const struct doctor_facts *f, struct findings *out)
{
    static const char *const twice =
        "A guest that was started elsewhere meanwhile runs twice, with old memory, and both copies "
        "write to its disks.";
    if (f->simulated || f->xendomains != ANSWER_YES || !f->xendomains_save[0])
        return;
    advise(add(out, "xendomains", "xendomains saves all guests when this host shuts down%s",
               f->xendomains_restore ? ", and restores them when it boots" : ""),
           f->xendomains_restore ? twice : "Guests are stopped that could have migrated.",
           "Write XENDOMAINS_SAVE=\"\" into /etc/default/xendomains: it then shuts guests down.");
    if (f->saved && f->xendomains_restore)
        advise(add(out, "xendomains",
                   "%u saved guest(s) in %s, such as %s, will be restored when this host boots",
                   f->saved, f->xendomains_save, f->saved_name),
               twice, "Remove the file of each guest that runs, here or on another host.");
}

static void check_disk(const struct doctor_facts *f, struct findings *out)
{
    for (unsigned i = 0; i < f->n_folders; i++) {
        const struct doctor_folder *x = &f->folder[i];
        bool space = x->free_mib >= 0 && x->free_mib < FREE_MIB;
        struct finding *n;
        if (!space && !(x->free_files >= 0 && x->free_files < FREE_FILES))
            continue;
        n = add(out, "disk",
                space ? "only %.0f MiB are free for %s"
                      : "only %.0f files more fit "
                        "into %s",
                space ? x->free_mib : x->free_files, x->path);
        advise(n, doctor_advice("store")->effect,
               "Make room there (`df -h %s`), or set `%s` to a folder on another disk.", x->path,
               x->setting);
    }
}

static void check_pool(const struct doctor_facts *f, struct findings *out)
{
    if (f->simulated)
        return;
    if (f->has_lvm && !f->has_pool)
        out->note[out->n_notes++] =
            "Clones and snapshots need a pool: use `lvcreate -T -Zy -c 64k -l 90%FREE "
            "GROUP/violin` with a group that `vgs` lists, and set `disk-pool` to GROUP/violin. "
            "Above 15 TiB, leave out `-c 64k`";
    else if (f->has_pool && !f->has_thin_delta)
        out->note[out->n_notes++] =
            "Without thin_delta, each copy reads its whole disk: install thin-provisioning-tools";
}

static void check_names(const struct doctor_facts *f, struct findings *out)
{
    for (unsigned i = 0; i < f->n_names; i++)
        if (!warned_of(f, f->name[i]))
            advise(add(out, "names", "%s", f->name[i]),
                   "After a restart this host may not find the others, and then guests here don't "
                   "reach those there.",
                   "Correct the name in %s or at the name server, or write an address instead.",
                   f->config_file);
}

static void check_hooks(const struct doctor_facts *f, struct findings *out)
{
    for (unsigned i = 0; i < f->n_hooks; i++)
        advise(add(out, "hooks", "%s", f->hook[i]),
               "None for guests, but nobody is told of what happens to them.",
               "`chown root` and `chmod 755` the file if it is a hook, or remove it.");
}

/* ---- the other members ---- */

/* "h2, h3 and 4 others" */
struct list {
    char text[300];
    unsigned n;
};

static void list_add(struct list *l, const char *name)
{
    if (l->n++ < NAMES_LISTED)
        vi_text_item(l->text, sizeof l->text, ", ", "%s", name);
}

static const char *list_end(struct list *l)
{
    if (l->n > NAMES_LISTED)
        vi_text_add(l->text, sizeof l->text, " and %u more", l->n - NAMES_LISTED);
    return l->text;
}

/* If most of the others disagree with this clock, it is this one that is wrong. */
static void check_clocks(const struct doctor_facts *f, struct findings *out)
{
    struct list ahead = {.n = 0}, behind = {.n = 0};
    unsigned answers = 0;
    double most = 0;
    for (unsigned i = 0; i < f->n_members; i++) {
        const struct doctor_member *m = &f->member[i];
        if (!m->answers)
            continue;
        answers++;
        if (fabs(m->clock_s) < CLOCK_APART)
            continue;
        list_add(m->clock_s > 0 ? &ahead : &behind, m->name);
        if (fabs(m->clock_s) > fabs(most))
            most = m->clock_s;
    }
    for (unsigned i = 0; i < 2; i++) {
        struct list *l = i ? &behind : &ahead;
        const char *than = i ? "ahead of" : "behind";
        if (!l->n)
            continue;
        advise(2 * l->n > answers
                   ? add(out, "clock", "this host's clock is %s those of %s, by up to %.0f s", than,
                         list_end(l), fabs(most))
                   : add(out, "clock", "the clock of %s is %s this one, by up to %.0f s",
                         list_end(l), i ? "behind" : "ahead of", fabs(most)),
               clocks_differ, "`timedatectl set-ntp true` on %s",
               2 * l->n > answers ? "this host" : "that host");
    }
}

/* Returns how many members have answered whether they can open the port, and lists those that
 * can't. */
static unsigned tried(const struct doctor_facts *f, bool tcp, struct list *closed)
{
    unsigned n = 0;
    for (unsigned i = 0; i < f->n_members; i++) {
        const struct doctor_member *m = &f->member[i];
        enum answer open = tcp ? m->tcp : m->udp;
        if (!m->answers || open == ANSWER_UNKNOWN)
            continue;
        n++;
        if (open == ANSWER_NO)
            list_add(closed, m->name);
    }
    return n;
}

static void check_port(const struct doctor_facts *f, struct findings *out)
{
    static const char *const effect[] = {
        "Other hosts can't begin a conversation with this one: after a restart, guests here may "
        "not be reached for a while.",
        "Guests migrate here over a detour, or not at all."};
    struct list closed[2] = {{.n = 0}, {.n = 0}};
    unsigned n = tried(f, false, &closed[0]) + tried(f, true, &closed[1]), answers = 0;
    for (unsigned i = 0; i < f->n_members; i++)
        answers += f->member[i].answers;
    if (answers && (f->behind_nat || !n)) {
        unchecked(out,
                  "whether port %ld is open: %s; `violin reachability` shows how others reach "
                  "this host",
                  f->port_number,
                  f->behind_nat ? "this host is behind a NAT"
                                : "members see this host at another address than it states");
        return;
    }
    for (unsigned tcp = 0; tcp < 2; tcp++) {
        const char *name = tcp ? "TCP" : "UDP";
        if (closed[tcp].n)
            advise(add(out, "port", "%s port %ld of this host is closed for %s", name,
                       f->port_number, list_end(&closed[tcp])),
                   effect[tcp],
                   "Open %s port %ld in the firewalls of this host and of the network between "
                   "them.",
                   name, f->port_number);
    }
}

static void check_mtu(const struct doctor_facts *f, struct findings *out)
{
    struct list narrow = {.n = 0}, other = {.n = 0};
    unsigned least = f->interface_mtu;
    for (unsigned i = 0; i < f->n_members; i++) {
        const struct doctor_member *m = &f->member[i];
        if (f->interface[0] && m->whole && m->whole + PATH_ROUNDING < f->interface_mtu) {
            list_add(&narrow, m->name);
            if (m->whole < least)
                least = m->whole;
        }
        if (m->answers && m->mtu && m->mtu != f->overlay_mtu)
            list_add(&other, m->name);
    }
    if (narrow.n)
        advise(add(out, "mtu", "%s has an MTU of %u, but only packets up to %u bytes reach %s",
                   f->interface, f->interface_mtu, least, list_end(&narrow)),
               "Guests' connections between the hosts are slower, since more frames are divided.",
               "Set the same MTU on all hosts and switches between them: `ip link set %s mtu %u`",
               f->interface, least);
    if (other.n)
        advise(add(out, "mtu", "`overlay-mtu` is %u here, and different on %s", f->overlay_mtu,
                   list_end(&other)),
               "Large frames are lost between guests on these hosts.",
               "Set the same `overlay-mtu` on all hosts, and restart their peers.");
}

static void check_members(const struct doctor_facts *f, struct findings *out)
{
    static const char mixed[] =
        "Guests migrate, but what only one version can do doesn't work between the hosts.";
    struct list silent = {.n = 0}, other = {.n = 0};
    for (unsigned i = 0; i < f->n_members; i++) {
        const struct doctor_member *m = &f->member[i];
        if (!m->answers)
            list_add(&silent, m->name);
        else if (strcmp(m->version, f->running) != 0)
            list_add(&other, m->name);
    }
    if (other.n)
        advise(add(out, "versions", "this host runs Violin %s, and %s another version", f->running,
                   list_end(&other)),
               mixed, "Finish the upgrade: install the same version on all hosts.");
    if (silent.n)
        unchecked(out, "whether %s can reach this host: no answer in time", list_end(&silent));
    if (f->unasked)
        unchecked(out, "%u further members: the doctor asks %d at random", f->unasked,
                  DOCTOR_MEMBERS);
    if (f->members_why[0])
        unchecked(out, "what other members see of this host: %s", f->members_why);
}

static void check_qemu(const struct doctor_facts *f, struct findings *out)
{
    if (f->owned_root_qemus)
        advise(add(out, "qemu", DOCTOR_QEMU ", and %u such guest(s) here have an owner",
                   f->owned_root_qemus),
               "Through a bug in QEMU, that owner could take over this host and its guests.",
               DOCTOR_QEMU_REMEDY ".");
    else if (f->root_qemus)
        out->note[out->n_notes++] = DOCTOR_QEMU ". " DOCTOR_QEMU_REMEDY;
}

/* A seed never changes, so a finding would stay when the guest is mended. */
static void check_seeds(const struct doctor_facts *f, struct findings *out)
{
    for (enum seed_fault i = 0; i < SEED_FAULTS; i++)
        if (f->wrong_seeds[i][0]) {
            doctor_seed_note(i, f->wrong_seeds[i], out->seed_note[i]);
            out->note[out->n_notes++] = out->seed_note[i];
        }
}

void doctor_check(const struct doctor_facts *f, struct findings *out)
{
    memset(out, 0, sizeof *out);
    check_settings(f, out);
    check_peer(f, out);
    check_warnings(f, out);
    check_xen(f, out);
    check_xendomains(f, out);
    check_qemu(f, out);
    check_keys(f, out);
    check_clock(f, out);
    check_clocks(f, out);
    check_port(f, out);
    check_names(f, out);
    check_disk(f, out);
    check_pool(f, out);
    check_modules(f, out);
    check_mtu(f, out);
    check_members(f, out);
    check_hooks(f, out);
    check_seeds(f, out);
}
