/* What happens to hosts. Each kind stands for reports of people who run clusters. */
#include <stdio.h>
#include <string.h>

#include "tests/sim/weeks/week.h"

#define CLOCK_WRONG_MOST (3000 * VI_HOUR)

/* The spare machine may have the same keys, and hear only now that there is another one. */
static void came_back(struct week *w, const struct machine *m)
{
    week_disturbed(w, m);
    week_disturbed(w, &machines[w->hosts]);
}

static void off(struct week *w, struct machine *m, vi_time span)
{
    machine_power_off(m);
    w->host[m->n].back_at = lab_now() + span;
    week_disturbed(w, m);
}

static void on(struct week *w, struct machine *m)
{
    w->host[m->n].back_at = 0;
    machine_start(m);
    came_back(w, m);
}

/* ---- one host ---- */

static void reboot(struct week *w, struct machine *m)
{
    vi_time span = week_between(w, VI_MIN, 5 * VI_MIN);
    week_say(w, "%s loses power for %.0f s", m->name, (double)span / 1e6);
    off(w, m, span);
}

static void away(struct week *w, struct machine *m)
{
    vi_time span = week_between(w, 2 * VI_HOUR, 40 * VI_HOUR);
    unsigned there = 0;
    for (unsigned i = 0; i < w->hosts; i++)
        there += machines[i].host->has_power;
    if (there < 3) { /* somebody must be there to run the guests */
        reboot(w, m);
        return;
    }
    week_say(w, "%s is off for %.1f h", m->name, (double)span / (double)VI_HOUR);
    off(w, m, span);
    if (week_chance(w, .5)) {
        week_new_address(w, m);
        week_say(w, "%s will have another address", m->name);
    }
}

static void killed(struct week *w, struct machine *m)
{
    week_say(w, "the daemon of %s is killed", m->name);
    host_kill_daemon(m->host);
    w->host[m->n].back_at = lab_now() + 3 * VI_SEC;
    week_disturbed(w, m);
}

static void moves(struct week *w, struct machine *m)
{
    week_new_address(w, m);
    week_say(w, "%s gets the address 10.0.0.%u", m->name, m->host->at.ip[3]);
    week_disturbed(w, m);
}

static void set_clock(struct week *w, struct machine *m, vi_time wrong, vi_time span)
{
    m->host->clock_error = wrong;
    w->host[m->n].clock_at = lab_now() + span;
    week_say(w, "the clock of %s is wrong by %.2f h", m->name, (double)wrong / (double)VI_HOUR);
    week_disturbed(w, m);
}

/* The clock of the machine's board is wrong at boot, until NTP puts it right. */
static void wrong_clock(struct week *w, struct machine *m)
{
    vi_time wrong = week_chance(w, .5) ? week_between(w, -50 * VI_MIN, 50 * VI_MIN)
                                       : week_between(w, -CLOCK_WRONG_MOST, CLOCK_WRONG_MOST);
    set_clock(w, m, wrong, week_between(w, VI_MIN, 15 * VI_MIN));
    if (week_chance(w, .7))
        reboot(w, m);
}

static void reinstalled(struct week *w, struct machine *m)
{
    if (!week_can_join(w, m)) {
        reboot(w, m);
        return;
    }
    week_say(w, "%s is installed anew and joins again", m->name);
    machine_power_off(m);
    week_join(w, m);
    w->host[m->n].kept = false;
    on(w, m);
}

static void backup(struct week *w, struct machine *m)
{
    snprintf(w->host[m->n].backup, sizeof w->host[m->n].backup, "%.180s.backup", m->dir);
    machine_copy_disk(m->dir, w->host[m->n].backup);
    w->host[m->n].kept = true;
    week_say(w, "a backup of %s is made", m->name);
}

static void restored(struct week *w, struct machine *m)
{
    if (!w->host[m->n].kept) {
        backup(w, m);
        return;
    }
    machine_power_off(m);
    machine_copy_disk(w->host[m->n].backup, m->dir);
    week_say(w, "%s is restored from its backup", m->name);
    week_old_disk_used(w);
    on(w, m);
}

static void fills(struct week *w, struct machine *m)
{
    vi_time span = week_between(w, VI_MIN, 30 * VI_MIN);
    week_say(w, "the disk of %s is full for %.0f s", m->name, (double)span / 1e6);
    m->host->is_disk_full = true;
    w->host[m->n].room_at = lab_now() + span;
}

/* ---- several ---- */

static void copied(struct week *w, struct machine *m)
{
    struct machine *spare = &machines[w->hosts];
    if (spare->host->has_power) {
        week_say(w, "%s is scrapped", spare->name);
        machine_power_off(spare);
        return;
    }
    machine_copy_disk(m->dir, spare->dir);
    week_new_address(w, spare);
    week_say(w, "%s starts with a copy of the disk of %s", spare->name, m->name);
    on(w, spare);
    week_disturbed(w, m);
    if (week_chance(w, .3)) { /* the copy is there first */
        week_say(w, "%s loses power meanwhile", m->name);
        off(w, m, week_between(w, VI_MIN, 30 * VI_MIN));
    }
}

static void power_cut(struct week *w, struct machine *m)
{
    bool dhcp = week_chance(w, .5);
    (void)m;
    week_say(w, "all hosts lose power%s", dhcp ? ", and get other addresses" : "");
    for (unsigned i = 0; i < MACHINES; i++) {
        if (!machines[i].host->has_power)
            continue;
        off(w, &machines[i], week_between(w, VI_MIN, 6 * VI_MIN));
        if (dhcp)
            week_new_address(w, &machines[i]);
    }
}

static void names_fail(struct week *w, struct machine *m)
{
    vi_time span = week_between(w, VI_MIN, 20 * VI_MIN);
    (void)m;
    lab.names = week_chance(w, .5) ? NAMES_FAIL : NAMES_SILENT;
    w->names_until = lab_now() + span;
    week_say(w, "the name server %s for %.0f s",
             lab.names == NAMES_FAIL ? "finds nothing" : "is silent", (double)span / 1e6);
}

static void parted(struct week *w, struct machine *m)
{
    vi_time span = week_between(w, VI_MIN, 20 * VI_MIN);
    bool side[MACHINES] = {0};
    for (unsigned i = 0; i < MACHINES; i++)
        side[i] = i == m->n || week_chance(w, .3);
    for (unsigned a = 0; a < MACHINES; a++)
        for (unsigned b = 0; b < MACHINES; b++)
            lab.host[a].is_deaf_to[b] = side[a] != side[b];
    w->parted_until = lab_now() + span;
    week_say(w, "the network is parted for %.0f s: %s%s%s%s%s on one side", (double)span / 1e6,
             side[0] ? "h1 " : "", side[1] ? "h2 " : "", side[2] ? "h3 " : "", side[3] ? "h4 " : "",
             side[4] ? "h5" : "");
    week_disturbed_all(w);
}

/* ---- */

static const struct {
    void (*begins)(struct week *w, struct machine *m);
    unsigned weight;
} kinds[] = {{reboot, 4},      {away, 2},        {killed, 2},   {moves, 3},
             {wrong_clock, 3}, {reinstalled, 1}, {restored, 3}, {copied, 3},
             {power_cut, 1},   {names_fail, 2},  {parted, 2},   {fills, 3}};

void week_event(struct week *w)
{
    struct machine *m = week_any(w, true);
    unsigned all = 0, k = 0, at;
    for (unsigned i = 0; i < ARRAY_SIZE(kinds); i++)
        all += kinds[i].weight;
    at = vi_rng_below(&w->rng, all);
    while (at >= kinds[k].weight)
        at -= kinds[k++].weight;
    if (!m)
        return;
    kinds[k].begins(w, m);
}

/* A host with a wrong clock refuses only certificates from after the last time that it has seen. If
 * it is switched off then, no new session ends the warning. Chance seldom brings this about. */
void week_leave_with_wrong_clock(struct week *w)
{
    struct machine *m = &machines[0], *newcomer = &machines[w->hosts - 1];

    if (!m->host->has_power || !newcomer->host->has_power)
        return;
    set_clock(w, m, -CLOCK_WRONG_MOST, 3 * CERT_SKEW + 2 * WEEK_SETTLED);
    week_sleep(w, 3 * CERT_SKEW);
    reinstalled(w, newcomer);
    week_pass(w, WEEK_SETTLED);
    away(w, m);
}

void week_tend(struct week *w)
{
    vi_time now = lab_now();
    for (unsigned i = 0; i < MACHINES; i++) {
        struct week_host *h = &w->host[i];
        struct machine *m = &machines[i];
        if (h->clock_at && now >= h->clock_at) {
            h->clock_at = m->host->clock_error = 0;
            week_say(w, "the clock of %s is right again", m->name);
            week_disturbed(w, m);
        }
        if (h->room_at && now >= h->room_at) {
            h->room_at = 0;
            m->host->is_disk_full = false;
            week_say(w, "%s has room again", m->name);
        }
        if (!h->back_at || now < h->back_at)
            continue;
        if (!m->host->has_power)
            week_say(w, "%s is on again", m->name);
        h->back_at = 0;
        machine_start(m);
        came_back(w, m);
    }
    if (w->names_until && now >= w->names_until) {
        w->names_until = 0;
        lab.names = NAMES_WORK;
        week_say(w, "the name server works again");
        week_disturbed_all(w);
    }
    if (w->parted_until && now >= w->parted_until) {
        w->parted_until = 0;
        for (struct host *h = lab.host; h < lab.host + lab.n_hosts; h++)
            memset(h->is_deaf_to, 0, sizeof h->is_deaf_to);
        week_say(w, "the network is whole again");
        week_disturbed_all(w);
    }
}

bool week_pending(const struct week *w)
{
    vi_time soon = lab_now() + VI_HOUR;
    bool any = w->names_until || w->parted_until;
    for (unsigned i = 0; i < MACHINES; i++)
        any |= w->host[i].clock_at || w->host[i].room_at ||
               (w->host[i].back_at && w->host[i].back_at < soon);
    return any;
}
