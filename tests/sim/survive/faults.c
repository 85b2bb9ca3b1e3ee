/* What can happen to a host. Faults may overlap, and end in any order. */
#include "tests/sim/survive/play.h"

const char *const sv_fault_names[SV_FAULTS] = {
    "nothing", "crash", "power cut", "store lost",   "hang",       "agent hangs", "pause",
    "cut",     "deaf",  "mute",      "one line cut", "store full", "disk fails"};

static void count(unsigned *faults, bool begins)
{
    *faults = begins ? *faults + 1 : *faults - 1;
}

static void set(struct sv_host *h, enum sv_fault_kind kind, bool begins)
{
    sv_trace(h, "%s %s", sv_fault_names[kind], begins ? "BEGINS" : "ENDS");
    switch (kind) {
    case SV_CRASH:
    case SV_STORE_LOST: count(&h->crashed, begins); break;
    case SV_POWER_CUT: count(&h->off, begins); break;
    case SV_HANG: count(&h->hung, begins); break;
    case SV_AGENT_HANGS: count(&h->agent_hung, begins); break;
    case SV_PAUSE: count(&h->paused, begins); break;
    case SV_ONE_LINE: count(&h->line_cut, begins); break;
    case SV_STORE_FULL: count(&h->store_full, begins); break;
    default: break;
    }
    if (kind == SV_CUT || kind == SV_DEAF)
        count(&h->deaf, begins);
    if (kind == SV_CUT || kind == SV_MUTE)
        count(&h->mute, begins);
    sv_apply(h);
}

void sv_strike(struct sv_host *h, enum sv_fault_kind kind)
{
    set(h, kind, true);
    if (kind == SV_STORE_LOST) {
        h->store.n = 0;
        h->life++;
    }
    for (struct sv_place *p = h->place; p < h->place + h->w->n_guests; p++) {
        bool has_disk = p->disk.mark != SV_NO_DISK && p->disk.mark != SV_OLD;
        if (kind == SV_STORE_LOST) {
            p->forgotten = p->domain || has_disk;
            p->home = false;
        } else if (kind == SV_DISK_FAILS && has_disk) {
            p->disk.failed = true;
            p->disk.writes = SV_TORN;
        }
    }
}

void sv_mend(struct sv_host *h, enum sv_fault_kind kind)
{
    /* The agent may have finished a disk after the store was lost. */
    for (unsigned g = 0; g < h->w->n_guests && kind == SV_STORE_LOST; g++)
        h->place[g].forgotten |= h->place[g].disk.mark == SV_ARRIVING;
    set(h, kind, false);
}
