/* See selftests.h.
 *
 *   1. `selftest.begin` chooses a new name, stores it with the test's images and hosts, and keeps
 *      the command's connection.
 *   2. The test is over when that connection ends, or when this peer starts again.
 *   3. The environment of that name is removed, with its guest.
 *   4. Each host is asked to remove the guest, the images and the disk's stale copy.
 *
 * Each call is repeated until its object is "not found". So no progress needs to be stored, and an
 * absent host is served when it returns. The record goes last. */
#include "peer/daemon/operations/selftests.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/codec.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/base/index/lists.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/operations/internal.h"

#define HOSTS_MOST  32
#define HASH_DIGITS (2 * HV_HASH_SIZE)
#define RECORD_MOST 1024
#define REST_LEAST  VI_SEC
#define REST_MOST   VI_MIN

enum object { ENVIRONMENT, GUEST, KERNEL, RAMDISK, DISK };

static const struct chore {
    const char *method, *key;
    enum object object;
    bool force;
    bool prepares; /* it goes before each try of the next one, and its answer doesn't count */
} chores[] = {
    {"env.detach", "name", .object = ENVIRONMENT},
    {"env.remove", "name", .object = ENVIRONMENT, .force = true},
    /* After a crash, this host may have removed the environment without knowing of the guest. */
    {"guest.stop", "guest", .object = GUEST, .force = true, .prepares = true},
    {"guest.remove", "guest", .object = GUEST},
    {"env.show", "name", .object = ENVIRONMENT},
    {"image.cancel", "image", .object = KERNEL},
    {"image.cancel", "image", .object = RAMDISK},
    {"image.remove", "image", .object = KERNEL},
    {"image.remove", "image", .object = RAMDISK},
    {"disk.remove", "disk", .object = DISK, .force = true}};
#define OWN_CHORES 2 /* the first ones are only for this host, and all others wait for them */

struct leftovers {
    char name[16];
    char kernel[HASH_DIGITS + 1], ramdisk[HASH_DIGITS + 1];
    unsigned n_hosts;
    struct vi_id host[HOSTS_MOST]; /* this one is the first */
};

/* How far one host is. */
struct sweep {
    unsigned chore;
    bool calling;
    vi_time due, rest;
    char why[OPERATION_TEXT];
};

struct selftest_lease {
    struct vi_id key;
    struct leftovers is;
    int command; /* its connection; -1: the test is over */
    struct sweep sweep[HOSTS_MOST];
};

static bool is_hash(const char *text)
{
    return strlen(text) == HASH_DIGITS && strspn(text, "0123456789abcdef") == HASH_DIGITS;
}

/* clang-format off */
static const struct codec leftovers_codec = CODEC(leftovers, RECORD_MOST, F_TUPLE(
    F_VERSION(1),
    F_NAME(leftovers, name, env_name_valid),
    F_NAME(leftovers, kernel, is_hash),
    F_NAME(leftovers, ramdisk, is_hash),
    F_LIST(leftovers, host, n_hosts, F_BYTES(leftovers, host[0])),
    F_LATER));
/* clang-format on */

/* ---- the records ---- */

static int store(struct daemon *d, const struct vi_id *key, const struct leftovers *is)
{
    uint8_t bytes[RECORD_MOST];

    return daemon_store_put(d, STORE_SELFTEST, key, bytes,
                            codec_encode_fitting(&leftovers_codec, is, bytes, sizeof bytes));
}

/* NULL: there are too many, or there is no memory. */
static struct selftest_lease *add(struct daemon *d, const struct vi_id *key,
                                  const struct leftovers *is)
{
    struct operations *all = d->operations;
    struct selftest_lease *t = all->n_selftests < SELFTESTS_MAX ? calloc(1, sizeof *t) : NULL;
    if (!t)
        return NULL;

    t->key = *key;
    t->is = *is;
    t->command = -1;
    for (unsigned i = 1; i < HOSTS_MOST; i++)
        t->sweep[i].chore = OWN_CHORES;
    return all->selftest[all->n_selftests++] = t;
}

static void release(struct operations *all, unsigned i)
{
    file_close(all->selftest[i]->command);
    free(all->selftest[i]);
    all->selftest[i] = all->selftest[--all->n_selftests];
}

/* Returns whether the host is new. */
static bool add_host(struct leftovers *is, const struct vi_id *host)
{
    return vi_id_add(is->host, &is->n_hosts, HOSTS_MOST, host);
}

void selftests_load(struct daemon *d)
{
    struct leftovers is;

    for (struct store_rows row = store_rows(d->store, STORE_SELFTEST); store_next(&row);)
        if (!decode_as(leftovers, &is, row.value, row.len)) {
            is.host[0] = d->me.id; /* it may have joined anew */
            (void)add(d, &row.key, &is);
        }
}

void selftests_free(struct daemon *d)
{
    while (d->operations && d->operations->n_selftests)
        release(d->operations, 0);
}

/* ---- removing ---- */

static void on_answer(void *arg, int err, const void *bytes, size_t len)
{
    struct sweep *s = arg;

    s->calling = false;
    if (chores[s->chore].prepares) {
        s->chore++;
        return;
    }
    if (err == VI_ENOTFOUND) {
        *s = (struct sweep){.chore = s->chore + 1};
        return;
    }

    if (err && s->chore > 0 && chores[s->chore - 1].prepares)
        s->chore--;
    s->due = daemon_now() + s->rest;
    s->rest = s->rest < REST_LEAST ? REST_LEAST : s->rest < REST_MOST ? s->rest * 9 / 8 : REST_MOST;
    snprintf(s->why, sizeof s->why, "%.*s", err ? (int)len : 0, err ? (const char *)bytes : "");
}

static struct packed_params params_of(const struct chore *c, const struct leftovers *is)
{
    char guest[DAEMON_NAME], disk[DAEMON_NAME];
    const char *const names[] = {[ENVIRONMENT] = is->name,
                                 [GUEST] = guest,
                                 [KERNEL] = is->kernel,
                                 [RAMDISK] = is->ramdisk,
                                 [DISK] = disk};

    snprintf(guest, sizeof guest, "%s-1", is->name);
    snprintf(disk, sizeof disk, "%s-1-xvda", is->name);
    return PACKED(P_TEXT(c->key, names[c->object]), P_FLAG("force", c->force));
}

static void do_chore(struct daemon *d, struct selftest_lease *t, unsigned host)
{
    struct sweep *s = &t->sweep[host];
    const struct chore *c = &chores[s->chore];
    const struct rpc_entry *e = rpc_find(d->operations->methods, c->method);
    const struct packed_params p = params_of(c, &t->is);

    s->calling = true;
    remote_run(d, NULL, host ? &t->is.host[host] : &d->me.id, e, p.bytes, p.len, on_answer, s);
}

static bool is_clean(const struct daemon *d, const struct selftest_lease *t, unsigned host)
{
    const struct sweep *s = &t->sweep[host];

    return !s->calling &&
           (s->chore == ARRAY_SIZE(chores) || keyring_revoked(d->keyring, &t->is.host[host]));
}

/* Operations outlive the command, and could bring back what has been removed. */
static bool has_operation(const struct daemon *d, const struct leftovers *is)
{
    const struct running *r;

    TAILQ_FOREACH (r, &d->operations->active, link) {
        const char *subject = r->op.subject;

        if (!strncmp(subject, is->name, strlen(is->name)) || !strcmp(subject, is->kernel) ||
            !strcmp(subject, is->ramdisk))
            return true;
    }
    return false;
}

/* Returns whether nothing is left. */
static bool sweep(struct daemon *d, struct selftest_lease *t, vi_time now)
{
    bool all_clean = true;

    for (unsigned i = 0; i < t->is.n_hosts; i++) {
        const struct sweep *s = &t->sweep[i];

        while (!is_clean(d, t, i) && !s->calling && s->due <= now) {
            if (s->chore > 0 && has_operation(d, &t->is))
                return false;
            do_chore(d, t, i);
        }
        if (s->chore < OWN_CHORES)
            return false;
        all_clean &= is_clean(d, t, i);
    }
    return all_clean;
}

/* The policy or a drain may take the guest, and so its images, to a host that wasn't named. */
static void follow_guest(struct daemon *d, struct selftest_lease *t)
{
    const struct env *e = envs_by_name(d, t->is.name);

    for (unsigned i = 0; e && i < e->n_participants; i++)
        if (add_host(&t->is, &e->participants[i]))
            (void)store(d, &t->key, &t->is);
}

static bool is_over(struct selftest_lease *t)
{
    struct pollfd p = {.fd = t->command};

    if (t->command >= 0 && poll(&p, 1, 0) > 0) {
        close(t->command);
        t->command = -1;
    }
    return t->command < 0;
}

void selftests_turn(struct daemon *d, vi_time now)
{
    struct operations *all = d->operations;

    for (unsigned i = all->n_selftests; i--;) {
        struct selftest_lease *t = all->selftest[i];

        follow_guest(d, t);
        if (is_over(t) && operations_have_settled(d, now) && sweep(d, t, now)) {
            (void)daemon_store_delete(d, STORE_SELFTEST, &t->key);
            release(all, i);
        }
    }
}

/* ---- the methods ---- */

/* False: the call has its error. */
static bool read_order(struct daemon *d, struct rpc_call *call, struct leftovers *is)
{
    char hosts[HOSTS_MOST * OPERATION_NAME], *rest = hosts;
    struct vi_id id;

    if (!rpc_copy_text(call, "hosts", hosts, sizeof hosts) ||
        !rpc_copy_text(call, "kernel", is->kernel, sizeof is->kernel) ||
        !rpc_copy_text(call, "ramdisk", is->ramdisk, sizeof is->ramdisk))
        return false;
    if (!is_hash(is->kernel) || !is_hash(is->ramdisk))
        return rpc_refuse(call, VI_EINVAL, "`kernel` and `ramdisk` must be whole hashes");

    (void)add_host(is, &d->me.id);
    for (const char *name; (name = strsep(&rest, ","));) {
        if (is->n_hosts == HOSTS_MOST)
            return rpc_refuse(call, VI_EINVAL, "a self-test has at most %d hosts", HOSTS_MOST);
        if (net_member_by_name(d, call, name, &id))
            return false;
        (void)add_host(is, &id);
    }
    return true;
}

void selftests_do_begin(struct daemon *d, struct rpc_call *call)
{
    struct leftovers is = {0};
    struct vi_id key;
    if (!read_order(d, call, &is))
        return;

    do {
        vi_rng_id(&d->rng, &key);
        snprintf(is.name, sizeof is.name, "selftest-%.6s", ID_TEXT_OF(&key));
    } while (envs_by_name(d, is.name));

    struct selftest_lease *t = add(d, &key, &is);
    if (!t) {
        rpc_error(call, VI_EFULL, "%d self-tests of this host run, or aren't removed yet",
                  SELFTESTS_MAX);
    } else if (store(d, &key, &is)) {
        release(d->operations, d->operations->n_selftests - 1);
        rpc_error(call, VI_EIO, "%s", store_error(d->store));
    } else {
        put_text(rpc_begin_map(call), "name", is.name);
        t->command = rpc_end_and_take(call);
    }
}

static const char *waits_for(const struct daemon *d, const struct selftest_lease *t)
{
    if (t->command >= 0)
        return "its command still runs";
    if (has_operation(d, &t->is))
        return "one of its operations still runs: see `violin operation list`";

    for (unsigned i = 0; i < t->is.n_hosts; i++)
        if (!is_clean(d, t, i) && t->sweep[i].why[0])
            return t->sweep[i].why;
    return "its hosts are being asked";
}

void selftests_do_list(struct daemon *d, struct rpc_call *call)
{
    struct vi_writer *w = rpc_begin_array(call);

    for (unsigned i = 0; i < d->operations->n_selftests; i++) {
        const struct selftest_lease *t = d->operations->selftest[i];

        vi_open_map(w);
        put_text(w, "name", t->is.name);
        put_bool(w, "over", t->command < 0);
        put_text(w, "waits_for", waits_for(d, t));
        vi_close(w);
    }
    rpc_end(call);
}
