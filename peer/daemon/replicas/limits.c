/* Foresees whether the points that `--keep` asks for will pass a limit of this host. What they will
 * use of the quota depends on what the guests write, so nobody can foresee that. */
#include <stdio.h>
#include <sys/param.h>

#include "peer/daemon/replicas/internal.h"

/* What is still to come. */
struct growth {
    unsigned guests;
    uint64_t points, volumes;
};

static unsigned count_unheld(const struct daemon *d, const struct replica *r)
{
    const struct point *p;
    unsigned n = 0;

    for (unsigned pos = 0; (p = replica_next_point(d, r, &pos));)
        n += !p->label.is_held;
    return n;
}

/* The source may not have said it yet. */
static unsigned count_disks(const struct daemon *d, const struct replica *r)
{
    const struct point *newest = replica_newest(d, r);

    return newest ? MAX(newest->is.n, r->n_disks) : MAX(r->n_disks, 1);
}

static struct growth growth_of(const struct daemon *d, const struct replication *of)
{
    const unsigned most = retention_total(&of->is.keep);
    struct growth sum = {0};
    const struct replica *r;

    LIST_FOREACH (r, &of->replicas, link) {
        if (of->is.is_stopped || r->gone_since || omission_expects_no_round(r->omission))
            continue;

        unsigned points = most - MIN(most, count_unheld(d, r));
        sum.guests++;
        sum.points += points;
        sum.volumes += (uint64_t)points * count_disks(d, r);
    }
    return sum;
}

bool limits_foresee(const struct daemon *d, const struct replication *r, char *out, size_t cap)
{
    const struct growth own = growth_of(d, r);
    struct growth all = {0};
    char keep[RETENTION_TEXT];

    /* A round makes its point before the oldest one is pruned. */
    all.points = all.volumes = POINT_ROUNDS_MAX;
    for (const struct replication *of = NULL; (of = replicas_next(d, of));) {
        const struct growth its = growth_of(d, of);

        all.points += its.points;
        all.volumes += its.volumes;
    }

    const uint64_t volumes = pool_volumes_for_points(&host_disks(d)->pool);
    int len = snprintf(out, cap, "`--keep %s` gives the %u guest(s) of %s up to %u points each, ",
                       retention_format(&r->is.keep, keep), own.guests, r->is.name,
                       retention_total(&r->is.keep));
    if (!own.points || len < 0 || (size_t)len >= cap)
        return false;

    if (all.volumes > volumes)
        snprintf(out + len, cap - (size_t)len,
                 "so this host needs %llu further volumes, and LVM's metadata area takes about "
                 "%llu. Rounds fail from then on: keep fewer points, or see `man violin-disks` for "
                 "a larger area",
                 (unsigned long long)all.volumes, (unsigned long long)volumes);
    else if (d->replicas->n_points + all.points > POINTS_MAX)
        snprintf(out + len, cap - (size_t)len,
                 "so this host needs %llu points, and its limit is %d. Rounds fail from then on: "
                 "keep fewer points",
                 (unsigned long long)(d->replicas->n_points + all.points), POINTS_MAX);
    else
        return false;
    return true;
}
