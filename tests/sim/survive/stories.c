/* What operators do to a domain with protected guests, and the deaths that they expect. */
#include <string.h>

#include "tests/sim/survive/play.h"

// clang-format off
const struct sv_story sv_stories[] = {
    {"protect", 4, SV_UNDISTURBED, 0, {{SV_PROTECT, 0, 8}}, .steady = true},
    {"at rest", 4, SV_UNDISTURBED, 0, {{SV_WAIT, 0, 4}}, .steady = true},
    {"unprotect", 3, SV_UNDISTURBED, 0, .act = {{SV_UNPROTECT, 0, 15}}},
    {"protect again", 3, SV_UNDISTURBED, 0, .act = {{SV_UNPROTECT, 0, 3}, {SV_PROTECT, 0, 15}}},
    {"migrate", 4, SV_UNDISTURBED, 3, {{SV_MIGRATE, 3, 15}}, .covered_from = "the story begins"},
    {"migrate to the standby and back", 3, SV_UNDISTURBED, 0,
     {{SV_MIGRATE, 1, 15}, {SV_MIGRATE, 0, 15}}, .covered_from = "the story begins"},
    {"cancelled migration", 3, SV_UNDISTURBED, 0,
     .act = {{SV_MIGRATE, 2, 0.5}, {SV_CANCEL, 0, 10}}},
    {"refused migration", 4, SV_UNDISTURBED, 0, .act = {{SV_CROWD, 3, 0}, {SV_MIGRATE, 3, 10}}},
    {"stop and start", 3, SV_UNDISTURBED, 0, .act = {{SV_STOP, 0, 40}, {SV_START, 0, 10}}},
    {"upgrade", 3, SV_UNDISTURBED, 0,
     .act = {{SV_STOP, 0, 7}, {SV_START, 0, 5}, {SV_STOP, 1, 7}, {SV_START, 1, 5}, {SV_STOP, 2, 7},
             {SV_START, 2, 5}}},
    {"all stop at once", 4, SV_UNDISTURBED, 0,
     .act = {{SV_STOP, SV_ALL, 30}, {SV_START, SV_ALL, 10}}},
    {"all stop in turn", 3, SV_UNDISTURBED, 0,
     .act = {{SV_STOP, 2, 15}, {SV_STOP, 1, 15}, {SV_STOP, 0, 15}, {SV_START, 0, 15},
             {SV_START, SV_ALL, 10}}},
    {"drain and shut down", 4, SV_UNDISTURBED, 2,
     .act = {{SV_DRAIN, 0, 0}, {SV_MIGRATE, 2, 15}, {SV_STOP, 0, 7}, {SV_KILL, 0, 10}}},
    {"new recipe", 3, SV_UNDISTURBED, 0, .act = {{SV_CHANGE_RECIPE, 0, 10}}},
    {"crowded standby", 4, SV_RESTARTED, SV_ALL, .act = {{SV_CROWD, 1, 30}, {SV_KILL, 0, 30}}},
    {"guest reboots", 3, SV_RESTARTED, 0, .act = {{SV_REBOOT_GUESTS, 0, 5}}},
    {"guest ends", 3, SV_ANY_ENDING, 0, .act = {{SV_END_GUESTS, 0, 30}}},
    {"rehearse", 3, SV_RESTARTED, SV_ALL, .act = {{SV_REHEARSE, 0, 35}}},
    {"takeover", 4, SV_RESTARTED_IN_TIME, SV_ALL, .act = {{SV_KILL, 0, 35}, {SV_REVIVE, 0, 10}}},
    {"quick reboot", 3, SV_RESTARTED, 0, .act = {{SV_KILL, 0, 5}, {SV_REVIVE, 0, 10}}},
    {"all lose power", 3, SV_RESTARTED, SV_ALL,
     .act = {{SV_KILL, SV_ALL, 5}, {SV_REVIVE, 1, 0}, {SV_REVIVE, 2, 35}}},
    {"short cut", 3, SV_KEEPS_MEMORY, 0, .act = {{SV_ISOLATE, 0, 15}, {SV_REJOIN, 0, 10}}},
    {"long cut", 3, SV_RESTARTED, SV_ALL, .act = {{SV_ISOLATE, 0, 35}, {SV_REJOIN, 0, 10}}},
    {"start fails", 4, SV_RESTARTED, SV_ALL, .act = {{SV_FAIL_STARTS, 1, 0}, {SV_KILL, 0, 70}}},
    {"source dies", 4, SV_KEEPS_MEMORY, 3,
     {{SV_AT_POINT, 0, 0}, {SV_KILL, 0, 0}, {SV_MIGRATE, 3, 40}},
     .point = {"handover.restored.journalled", "handover.complete.journalled"}},
    {"target dies", 4, SV_KEEPS_MEMORY, 0,
     {{SV_AT_POINT, 0, 0}, {SV_KILL, 3, 0}, {SV_MIGRATE, 3, 40}, {SV_REVIVE, 3, 15}},
     .point = {"handover.owned.journalled", "handover.owned.journalled"}},
    {"target reboots", 3, SV_KEEPS_MEMORY, 0,
     {{SV_AT_POINT, 0, 0}, {SV_KILL, 2, 0}, {SV_MIGRATE, 2, 9}, {SV_REVIVE, 2, 35}},
     .point = {"handover.owned.journalled", "handover.owned.journalled"}},
    {"target loses its store", 4, SV_KEEPS_MEMORY, 3,
     {{SV_AT_POINT, 0, 0}, {SV_WIPE, 3, 0}, {SV_MIGRATE, 3, 15}},
     .point = {"handover.offer.sent", "handover.offer.sent"}, .homes = true},
    {"source's store is full", 4, SV_KEEPS_MEMORY, 3,
     {{SV_AT_POINT, 0, 0}, {SV_FILL_STORE, 0, 0}, {SV_MIGRATE, 3, 50}},
     .point = {"handover.restored.journalled", "handover.complete.journalled"}},
    {"unprotect while migrating", 3, SV_PLANNED, 2,
     .act = {{SV_ECHO, 0, 0}, {SV_MIGRATE, 2, 0.5}, {SV_UNPROTECT, 0, 15}}},
    {"stop while migrating", 3, SV_UNDISTURBED, 0, .act = {{SV_MIGRATE, 2, 0.5}, {SV_STOP, 0, 30}}},
    {"witnesses replaced", 6, SV_RESTARTED_IN_TIME, SV_ALL,
     .act = {{SV_KILL, 2, 50}, {SV_KILL, 3, 50}, {SV_KILL, 0, 30}}},
    {"two hosts and a witness", 3, SV_RESTARTED_IN_TIME, 1, {{SV_KILL, 0, 30}, {SV_REVIVE, 0, 10}},
     .no_hypervisor = 1 << 2},
    {"five witnesses", 5, SV_RESTARTED_IN_TIME, SV_ALL,
     .act = {{SV_VOTER_FIVE, 0, 8}, {SV_KILL, 4, 0}, {SV_KILL, 0, 30}, {SV_VOTER_THREE, 0, 5}}},
    {"cut off while a copy is dropped", 3, SV_RESTARTED, SV_ALL,
     {{SV_AT_POINT, 0, 0}, {SV_ISOLATE, 0, 0}, {SV_CHANGE_RECIPE, 0, 35}, {SV_REJOIN, 0, 5}},
     .point = {"survive.proposed", "survive.proposed"}, .spared = true},
    {"hang", 3, SV_ANY_ENDING, 0, {{SV_FREEZE, 0, 30}, {SV_THAW, 0, 5}}, .skewed = true},
    {"witnesses reboot during a hang", 3, SV_ANY_ENDING, 0,
     .act = {{SV_FREEZE, 0, 0}, {SV_KILL, 1, 0}, {SV_KILL, 2, 1}, {SV_REVIVE, SV_ALL, 30},
             {SV_THAW, 0, 5}}},
    {"target loses its store and its invitations", 5, SV_ANY_ENDING, 0,
     {{SV_AT_POINT, 0, 0}, {SV_WIPE, 4, 0}, {SV_MIGRATE, 4, 0.3}, {SV_IGNORE, 4, 4},
      {SV_KILL, 0, 30}, {SV_IGNORE, 4, 5}},
     .point = {"handover.offer.sent", "handover.offer.sent"}, .spared = true},
    {"hang without a watchdog", 3, SV_KEEPS_MEMORY, 0, {{SV_FREEZE, 0, 100}, {SV_THAW, 0, 5}},
     .no_watchdog = 1, .spared = true},
    {"death without a watchdog", 3, SV_RESTARTED, SV_ALL, {{SV_KILL, 0, 140}},
     .no_watchdog = 1, .spared = true},
    {"witnesses gone for good", 3, SV_KEEPS_MEMORY, 0,
     {{SV_WIPE, 1, 0}, {SV_WIPE, 2, 30}, {SV_RELEASE, 0, 10}}, .spared = true},
    {"long stop", 3, SV_UNDISTURBED, 0, .act = {{SV_STOP, 0, 90}, {SV_START, 0, 10}}},
    {"store lost during a stop", 3, SV_UNDISTURBED, 0,
     {{SV_STOP, 0, 10}, {SV_WIPE, 0, 0}, {SV_UNPROTECT, 0, 0}}, .spared = true},
    {"store restored", 3, SV_RESTARTED, SV_ALL,
     {{SV_STOP, 0, 10}, {SV_BACK_UP, 0, 0}, {SV_START, 0, 20}, {SV_KILL, 0, 35}, {SV_RESTORE, 0, 0},
      {SV_ISOLATE, 0, 0}, {SV_REVIVE, 0, 5}, {SV_REJOIN, 0, 5}}, .spared = true},
    {"off and on", 3, SV_RESTARTED, 0, .act = {{SV_POWER_OFF, 0, 30}, {SV_POWER_ON, 0, 10}}},
    {"host dies while off", 3, SV_RESTARTED, SV_ALL,
     .act = {{SV_POWER_OFF, 0, 5}, {SV_KILL, 0, 45}, {SV_POWER_ON, 0, 1}}},
    {"host reboots while off", 3, SV_RESTARTED, 0,
     .act = {{SV_POWER_OFF, 0, 5}, {SV_KILL, 0, 30}, {SV_REVIVE, 0, 15}, {SV_POWER_ON, 0, 10}}},
    {"cut off while off", 3, SV_RESTARTED, 0,
     .act = {{SV_POWER_OFF, 0, 5}, {SV_ISOLATE, 0, 30}, {SV_POWER_ON, 0, 20}, {SV_REJOIN, 0, 5}}},
    {"site shuts down, one stays off", 4, SV_RESTARTED, SV_ALL,
     .act = {{SV_LEAVE, SV_ALL, 15}, {SV_POWER_OFF, 0, 20}, {SV_KILL, SV_ALL, 5},
             {SV_START, SV_ALL, 0}, {SV_REVIVE, 1, 0}, {SV_REVIVE, 2, 0}, {SV_REVIVE, 3, 40},
             {SV_POWER_ON, 0, 1}}},
    {"many guests", 3, SV_RESTARTED_IN_TIME, SV_ALL, {{SV_KILL, 0, 35}}, .more_guests = 11},
    {"cancelled migration to the standby", 4, SV_UNDISTURBED, 0,
     {{SV_MIGRATE, 1, 0.5}, {SV_CANCEL, 0, 10}}, .covered_from = "the story begins"},
    {"drain to the standby", 4, SV_UNDISTURBED, 1,
     .act = {{SV_DRAIN, 0, 0}, {SV_MIGRATE, 1, 25}, {SV_STOP, 0, 7}, {SV_KILL, 0, 10}}},
    {"standby dies when it has taken the guest", 3, SV_ANY_ENDING, 0,
     {{SV_AT_POINT, 0, 0}, {SV_KILL, 1, 0}, {SV_MIGRATE, 1, 45}, {SV_REVIVE, 1, 15}},
     .point = {"survive.taken", "survive.taken"}},
    {"source reboots before it stays", 3, SV_KEEPS_MEMORY, 1,
     {{SV_AT_POINT, 0, 0}, {SV_KILL, 0, 0}, {SV_MIGRATE, 1, 4}, {SV_REVIVE, 0, 30}},
     .point = {"handover.owned.journalled", "handover.owned.journalled"}},
    {"to a standby that isn't ready", 3, SV_UNDISTURBED, 1,
     {{SV_AT_POINT, 0, 0}, {SV_UNREADY_STANDBY, 1, 0}, {SV_MIGRATE, 1, 15}},
     .point = {"handover.reserve.sent", "handover.reserve.sent"}, .spared = true},
    {"target ceases to be ready", 4, SV_KEEPS_MEMORY, 0,
     {{SV_AT_POINT, 0, 0}, {SV_UNREADY_TARGET, 3, 0}, {SV_MIGRATE, 3, 45}},
     .point = {"handover.reserve.sent", "handover.reserve.sent"}, .spared = true, .homes = true},
    {"migrate with qcow2", 4, SV_UNDISTURBED, 3, {{SV_MIGRATE, 3, 15}}, .homes = true,
     .covered_from = "handover.complete.sent"},
    {"drain", 4, SV_UNDISTURBED, 1, {{SV_DRAIN, 0, 0}, {SV_MIGRATE, 1, 20}},
     .covered_from = "the story begins"},
    {"drain past the standby", 3, SV_UNDISTURBED, 2, {{SV_DRAIN, 0, 0}, {SV_MIGRATE, 2, 30}},
     .covered_from = "the story begins"},
    {"drain the standby", 3, SV_UNDISTURBED, 0, {{SV_DRAIN, 1, 10}},
     .covered_from = "the story begins"},
    {"a drained standby is relieved", 3, SV_RESTARTED, 2,
     .act = {{SV_DRAIN, 1, 8}, {SV_KILL, 0, 35}}},
    {"cancelled before the destination stands by", 3, SV_UNDISTURBED, 0,
     {{SV_MIGRATE, 2, 1}, {SV_CANCEL, 0, 10}}, .covered_from = "the story begins"},
    {"to the standby while it is relieved", 4, SV_UNDISTURBED, 1,
     {{SV_AT_POINT, 0, 0}, {SV_MIGRATE, 1, 0}, {SV_DRAIN, 1, 30}},
     .point = {"survive.standby.invited", "survive.successor.mirrored"}},
    {"the successor dies when it is frozen", 4, SV_KEEPS_MEMORY, 0,
     {{SV_AT_POINT, 0, 0}, {SV_KILL, 2, 0}, {SV_DRAIN, 1, 40}},
     .point = {"survive.standby.invited", "survive.successor.frozen"}},
    {"cut off when the successor is whole", 4, SV_RESTARTED, SV_ALL,
     {{SV_AT_POINT, 0, 0}, {SV_ISOLATE, 0, 0}, {SV_DRAIN, 1, 60}, {SV_REJOIN, 0, 5}},
     .point = {"survive.standby.invited", "survive.standby.whole"}, .spared = true},
    {"no witness is heard when the successor is whole", 4, SV_ANY_ENDING, 0,
     {{SV_AT_POINT, 0, 0}, {SV_IGNORE, 0, 0}, {SV_DRAIN, 1, 60}, {SV_IGNORE, 0, 5}},
     .point = {"survive.standby.invited", "survive.standby.whole"}, .spared = true},
    {"the switch reboots", 3, SV_KEEPS_MEMORY, 0,
     .act = {{SV_ISOLATE, SV_ALL, 35}, {SV_REJOIN, 1, 0}, {SV_REJOIN, 2, 8}, {SV_REJOIN, 0, 15}}},
    {"a host dies while the switch reboots", 3, SV_RESTARTED, SV_ALL,
     .act = {{SV_ISOLATE, SV_ALL, 35}, {SV_KILL, 0, 0}, {SV_REJOIN, SV_ALL, 20}}},
    {"amended recipe", 3, SV_UNDISTURBED, 0, {{SV_AMEND_RECIPE, 0, 10}},
     .covered_from = "the story begins"},
};
// clang-format on
const unsigned sv_n_stories = sizeof sv_stories / sizeof *sv_stories;

void sv_draw_story(struct vi_rng *rng, struct sv_story *out)
{
    *out =
        (struct sv_story){.name = "drawn", .ending = SV_PLANNED, .hosts = 3 + vi_rng_below(rng, 3)};
    out->more_guests = vi_rng_below(rng, 2);
    for (struct sv_act *act = out->act; act < out->act + SV_ACTS - 1; act++) {
        act->deed = vi_rng_below(rng, 3) ? 1 + vi_rng_below(rng, SV_END_GUESTS - 1) : SV_MIGRATE;
        act->host = act->deed == SV_START ? SV_ALL : vi_rng_below(rng, out->hosts);
        act->seconds = vi_rng_below(rng, 2) ? 3 : 15;
        act->seconds *= vi_rng_unit(rng);
        if (act->deed == SV_REHEARSE)
            out->ending = SV_ANY_ENDING;
    }
}

static void cancel_handovers(struct sv_host *h)
{
    struct handover_view v;
    for (unsigned pos = 0; handover_next(h->handovers, &pos, &v);)
        if (!v.over)
            sv_tell_handovers(h, &(struct handover_event){.kind = HANDOVER_EV_CANCEL, .id = v.id});
}

static void do_to_host(struct sv_host *h, enum sv_deed deed)
{
    bool listens = sv_connected(h, h);
    if (listens && deed == SV_CANCEL)
        cancel_handovers(h);
    if (listens && deed == SV_STOP)
        sv_stop(h);
    if (listens && deed == SV_LEAVE) {
        h->leaves = true;
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_LEAVE});
    }
    if (listens && deed == SV_DRAIN) {
        h->drained = true;
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_DRAINED, .drained = true});
    }
    switch (deed) {
    case SV_START: h->stopped = 0; break;
    case SV_CROWD: h->crowded = true; break;
    case SV_FAIL_STARTS: h->starts_fail = true; break;
    case SV_UNREADY_STANDBY: h->unready_standby = true; break;
    case SV_UNREADY_TARGET: h->unready_target = true; break;
    case SV_KILL:
    case SV_REVIVE:
        h->off = h->off - h->killed + (deed == SV_KILL);
        h->killed = deed == SV_KILL;
        break;
    case SV_FILL_STORE:
        h->filled = true;
        h->store_full++;
        break;
    case SV_IGNORE: h->ignores = !h->ignores; break;
    case SV_FREEZE: sv_strike(h, SV_HANG); break;
    case SV_THAW: sv_mend(h, SV_HANG); break;
    case SV_WIPE:
        sv_strike(h, SV_STORE_LOST);
        sv_mend(h, SV_STORE_LOST);
        break;
    case SV_BACK_UP:
        h->n_backed_up = h->store.n < SV_BACKUP ? h->store.n : SV_BACKUP;
        memcpy(h->backup, h->store.all, h->n_backed_up * sizeof *h->store.all);
        break;
    case SV_RESTORE:
        h->store.n = 0;
        h->life++;
        for (const struct record *r = h->backup; r < h->backup + h->n_backed_up; r++)
            (void)sv_store(h, r->kind, &r->key, r->data, r->len);
        break;
    case SV_ISOLATE: sv_strike(h, SV_CUT); break;
    case SV_REJOIN: sv_mend(h, SV_CUT); break;
    default: break;
    }
    sv_apply(h);
}

static void do_to_guest(struct sv_world *w, unsigned g, const struct sv_act *act)
{
    struct sv_guest *guest = &w->guest[g];
    struct sv_host *h = guest->at;
    bool listens = sv_connected(h, h) && sv_runs(&h->place[g]);
    if (act->deed == SV_PROTECT || act->deed == SV_UNPROTECT) {
        guest->wanted = act->deed == SV_PROTECT;
    } else if (act->deed == SV_CHANGE_RECIPE) {
        guest->recipe++;
        guest->amends = 0;
    } else if (act->deed == SV_AMEND_RECIPE) {
        guest->amends = guest->recipe++;
    } else if (act->deed == SV_POWER_ON) {
        guest->off = false;
    } else if (listens && act->deed == SV_POWER_OFF) {
        sv_destroy(&h->place[g]);
        guest->off = guest->kept = true;
    } else if (act->deed == SV_RELEASE) {
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_RELEASE, .id = guest->id});
    } else if (listens && act->deed == SV_MIGRATE) {
        sv_migrate(h, g, &w->host[act->host]);
    } else if (listens && act->deed == SV_REHEARSE) {
        sv_tell(h, &(struct survive_event){.kind = SURVIVE_EV_REHEARSE, .id = guest->id});
    } else if (listens && (act->deed == SV_REBOOT_GUESTS || act->deed == SV_END_GUESTS)) {
        sv_destroy(&h->place[g]);
        guest->ended = act->deed == SV_END_GUESTS;
    }
    sv_touch(h);
}

void sv_do(struct sv_world *w, const struct sv_act *act)
{
    if (act->deed == SV_ECHO)
        *world_net(w->engine) = (struct world_net){VI_MSEC, 10 * VI_MSEC, 0, 1, 0.3, 4 * VI_SEC, 0};
    if (act->deed == SV_VOTER_FIVE || act->deed == SV_VOTER_THREE)
        w->witnesses = act->deed == SV_VOTER_FIVE ? 5 : 3;
    for (unsigned n = 0; n < w->n_hosts; n++)
        if (act->host == n || act->host == SV_ALL)
            do_to_host(&w->host[n], act->deed);
    for (unsigned g = 0; g < w->n_guests; g++)
        do_to_guest(w, g, act);
}
