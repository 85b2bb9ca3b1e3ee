/* Keeps the keys and user data that new nodes get in step with the grant. Nodes that exist have
 * theirs on their disks, where Violin changes nothing. */
#include "peer/daemon/owners/granting.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/base/text.h"

static unsigned keys_withdrawn(const struct granting *g)
{
    unsigned n = 0;

    for (unsigned i = 0; i < g->before.n_keys; i++)
        n += !grant_has_key(&g->is, g->before.key[i]);
    return n;
}

/* Another name with the very same keys is a correction of the name. */
static bool changes_hands(const struct granting *g, const struct env *e)
{
    bool same_keys = g->before.n_keys == g->is.n_keys && !keys_withdrawn(g);

    return envs_ever_granted(g->d, e) && strcmp(g->before.owner, g->is.owner) && !same_keys;
}

bool grant_passes_on(const struct granting *g, const struct env *e)
{
    bool returns = !g->before.owner[0] && !strcmp(g->is.owner, e->former.last) &&
                   envs_is_former_key(e, g->is.key[0]);

    return changes_hands(g, e) && !returns;
}

/* The operator may have made the nodes anew before giving them away. */
static bool is_made_for_new_owner(const struct granting *g, const struct seed_template *t)
{
    const char *text = t->keys, *line;
    uint8_t key[GRANT_KEY_SIZE];
    unsigned n = 0;
    size_t len;

    for (; (line = ssh_key_next(&text, &len)); n++)
        if (!ssh_key_hash(line, key) || !grant_has_key(&g->is, key) ||
            grant_has_key(&g->before, key))
            return false;
    return n > 0;
}

/* These two return whether the seed has changed. */
static bool hand_over(struct granting *g, struct seed_template *t)
{
    if (is_made_for_new_owner(g, t))
        return false;

    if (t->user_data[0] && !g->user_data[0])
        objections_warn(
            &g->found,
            "new nodes no longer get the former user data: `--user-data FILE` gives them some");
    memcpy(t->keys, g->keys, sizeof t->keys);
    t->user_data[0] = '\0';
    return true;
}

/* Keys that were never the owner's, such as the operator's, stay. */
static bool drop_withdrawn_keys(struct granting *g, struct seed_template *t)
{
    const char *text = t->keys, *line;
    uint8_t key[GRANT_KEY_SIZE];
    char next[sizeof t->keys];
    bool any = false;
    size_t len;

    memcpy(next, g->keys, sizeof next);
    while ((line = ssh_key_next(&text, &len))) {
        if (ssh_key_hash(line, key) && grant_has_key(&g->is, key))
            continue;

        if (ssh_key_find(line, len, key) && grant_has_key(&g->before, key) &&
            !grant_has_key(&g->is, key))
            any = true;
        else
            vi_text_item(next, sizeof next, "\n", "%.*s", (int)len, line);
    }
    if (any)
        memcpy(t->keys, next, sizeof next);
    return any;
}

static bool replace_withdrawn_keys(struct granting *g, struct seed_template *t)
{
    if (!drop_withdrawn_keys(g, t))
        return false;

    objections_warn(
        &g->found,
        "existing nodes still let the removed key in: take it out of their authorized_keys");
    return true;
}

/* A lost seed must not keep the operator from withdrawing a key. */
static void begin_anew(struct granting *g, const struct provision_spec *s, struct seed_template *t)
{
    memset(t, 0, sizeof *t);
    memcpy(t->gateway, s->gateway, sizeof s->gateway);
    memcpy(t->keys, g->keys, sizeof t->keys);
    objections_warn(&g->found, "no host that answers has the seed of new nodes, so they lose its "
                               "keys, user data and name servers");
}

int grant_reseed(struct granting *g, struct env *e, char *why, size_t cap)
{
    struct provision_spec spec;
    struct seed_template seed;
    bool is_cloud = provision_template(e, &spec) && spec.cloud && spec.n_disks;
    bool new_hands = changes_hands(g, e);

    if (!is_cloud && g->user_data[0])
        return vi_fail(VI_EINVAL, why, cap, "`user-data` is for guests from a `cloud` image");
    if (!is_cloud || (!new_hands && !keys_withdrawn(g) && !g->user_data[0]))
        return 0;

    int err = provision_template_seed(g->d, e, &spec, &seed);
    if (err == VI_EAGAIN)
        return vi_fail(err, why, cap,
                       "the seed of new nodes is being fetched: try again in a moment");
    if (err && !g->keys[0])
        return vi_fail(
            err, why, cap,
            "no host that answers has the seed of new nodes: add `--ssh-key FILE` for a new one");

    if (err)
        begin_anew(g, &spec, &seed);
    g->reseeded = err || (new_hands ? hand_over(g, &seed) : replace_withdrawn_keys(g, &seed));
    if (g->user_data[0])
        memcpy(seed.user_data, g->user_data, sizeof seed.user_data);
    else if (!g->reseeded && !new_hands)
        return 0;
    return provision_template_set_seed(g->d, e, &spec, &seed, why, cap);
}

int grant_unseed(struct granting *g, struct env *e, char *why, size_t cap)
{
    struct provision_spec spec;
    struct seed_template seed;
    if (!g->before.owner[0] || !provision_template(e, &spec) || !spec.cloud || !spec.n_disks)
        return 0;

    int err = provision_template_seed(g->d, e, &spec, &seed);
    if (err == VI_EAGAIN)
        return vi_fail(err, why, cap,
                       "the seed of new nodes is being fetched: try again in a moment");
    if (err)
        begin_anew(g, &spec, &seed);

    (void)drop_withdrawn_keys(g, &seed);
    seed.user_data[0] = '\0';
    return provision_template_set_seed(g->d, e, &spec, &seed, why, cap);
}
