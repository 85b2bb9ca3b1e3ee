/* action_probe's lines for replicas. Either host can be the receiver, which has one replica. */
#ifndef TESTS_PROBE_POINTS_H
#define TESTS_PROBE_POINTS_H

#include <inttypes.h>
#include <sodium.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "tests/unit/xen/disks/agents_world.h"
#include "xen/disks/point.h"

#define POINTS_SEEN 16

static const struct point_order any_order = {.receiver.b = {1}, .replica.b = {2}, .env.b = {3}};
static struct disk_point points_seen[POINTS_SEEN];

static inline void on_points(void *arg, int err, const char *detail,
                             const struct disk_point *points, unsigned n)
{
    struct result *out = arg;

    on_done(arg, err, detail);
    memset(points_seen, 0, sizeof points_seen);
    for (unsigned i = 0; i < n && i < POINTS_SEEN; i++) {
        const char *state = points[i].is_damaged ? "damaged" : "whole";

        points_seen[i] = points[i];
        vi_text_item(out->why, sizeof out->why, " ", "%" PRIu64 ":%s:%" PRIu64, points[i].number,
                     points[i].is_whole ? state : "unfinished", point_used(&points[i]) / 2);
    }
}

/* Answers NUMBER:STATE:KIB for each, the newest first. */
static inline int points_list(int h, struct result *out)
{
    return ASK(*out, hosts[h]->ops->points(hosts[h], on_points, out));
}

static inline void on_stage(void *arg, uint64_t stage, uint64_t of, uint64_t to_copy)
{
    (void)of, (void)to_copy;
    ((struct result *)arg)->to_copy = stage;
}

static inline int begin_round(int h, struct point_order o, enum point_verb verb,
                              const struct disk_record *k, int fd, struct result *out)
{
    const struct disk_set set = {.n = 1, .disk = {{.id = k->id, "web", k->sectors}}};

    o.verb = verb;
    return hosts[h]->ops->point(hosts[h], &o, &set, fd, on_stage, on_done,
                                memset(out, 0, sizeof *out));
}

/* A large disk takes longer than answer() waits. */
static inline int await_round(const struct result *r)
{
    while (!r->done)
        uv_run(&loop, UV_RUN_ONCE);
    return r->err;
}

static inline void connect_round(int ends[2], uint64_t cut_after)
{
    if (!cut_after) {
        must(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), "socketpair", "");
        return;
    }

    struct line *l = malloc(sizeof *l);
    line_open(l, false);
    l->cut_after = cut_after;
    ends[0] = l->here;
    ends[1] = l->there;
}

/* RECEIVER,QUOTA_KIB,VERIFY_PARTS,CUT_AFTER_BYTES. Answers the point's number, way and figures. */
static inline int points_round(int h, const struct disk_record *k, const char *word,
                               struct result *out)
{
    struct point_order o = any_order;
    const struct disk_point *p = points_seen;
    struct result sent;
    uint64_t cut_after = 0;
    int to = 0, ends[2];

    sscanf(word, "%d,%" SCNu64 ",%" SCNu32 ",%" SCNu64, &to, &o.quota, &o.verify_parts, &cut_after);
    o.quota *= 2;
    randombytes_buf(&o.id, sizeof o.id);
    connect_round(ends, cut_after);
    must(begin_round(h, o, POINT_SEND, k, ends[0], &sent) ||
             begin_round(to, o, POINT_RECEIVE, k, ends[1], out),
         "round", "");

    if (await_round(&sent) && await_round(out) == VI_ECANCELED)
        *out = sent;
    if (await_round(out) || points_list(to, out))
        return 1;
    snprintf(out->why, sizeof out->why,
             "%" PRIu64 " %s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, p->number,
             point_way_name(p->way), p->figures.compared, p->figures.sent, p->figures.verified,
             p->figures.repaired);
    return 0;
}

static struct {
    struct result sent;
    int ends[2];
} stalled_round;

/* A round whose receiver says nothing, until the word is "end". That gives the source's answer. */
static inline int points_stall(int h, const struct disk_record *k, const char *word,
                               struct result *out)
{
    if (!strcmp(word, "end")) {
        close(stalled_round.ends[1]);
        (void)await_round(&stalled_round.sent);
    } else {
        connect_round(stalled_round.ends, 0);
        must(begin_round(h, any_order, POINT_SEND, k, stalled_round.ends[0], &stalled_round.sent),
             "round", "");
        while (!stalled_round.sent.done && !stalled_round.sent.to_copy)
            uv_run(&loop, UV_RUN_ONCE);
    }
    *out = stalled_round.sent;
    return stalled_round.sent.err;
}

/* With `as_itself` it keeps its id. Otherwise it is the disk `trial`. */
static inline int clone_point(int h, const struct disk_point *p, bool as_itself, struct result *out)
{
    struct disk_set set = {.point = p->id, .n = 1};
    uint8_t done[BACKUP_HEAD];
    int ends[2];

    set.disk[0] = (struct disk_of_set){.id = p->disk[0].id, .sectors = p->disk[0].sectors};
    strcpy(set.disk[0].name, as_itself ? names[h] : "trial");
    randombytes_buf(as_itself ? &set.disk[0].aside : &set.disk[0].id, VI_ID_SIZE);

    backup_record_encode(done, &(struct backup_record){.kind = BACKUP_DONE});
    connect_round(ends, 0);
    must(!file_write_all(ends[0], done, sizeof done), "record", "");
    close(ends[0]);
    return ASK(*out, hosts[h]->ops->restore(hosts[h], &set, ends[1], on_done, out));
}

/* "remove,NUMBER", "try,NUMBER" or "recover,NUMBER"; "untry" removes the disk `trial`. */
static inline int points_order(int h, const char *word, struct result *out)
{
    struct point_order o = {.verb = POINT_REMOVE};
    const struct disk_point *p = points_seen;
    uint64_t number = 0;
    char verb[20] = "";

    if (!strcmp(word, "untry"))
        return !disk_host_named(hosts[h], "trial", &o.id) ||
               ASK(*out, hosts[h]->ops->remove(hosts[h], &o.id, on_done, out));

    sscanf(word, "%19[^,],%" SCNu64, verb, &number);
    must(points_list(h, out), "points", out->why);
    while (p->number != number)
        must(++p == points_seen + POINTS_SEEN, "no such point", word);

    if (strcmp(verb, "remove") != 0)
        return clone_point(h, p, !strcmp(verb, "recover"), out);
    o.id = p->id;
    return ASK(*out, hosts[h]->ops->point(hosts[h], &o, NULL, -1, NULL, on_done, out));
}

#endif
