/* What `violin revoke` says before it cuts a host off for good: the guests, true copies, points
 * and keys that go with it. With `--yes`, nothing that a stolen host says can stop it. */
#include <string.h>
#include <strings.h>

#include "peer/base/text.h"
#include "peer/client/commands/guest/config.h"
#include "peer/client/commands/internal.h"

#define ID_LEAST 8 /* digits by which a host can be named */

static bool is_meant(const msgpack_object *o, const char *name_key, const char *who)
{
    return cli_text_is(o, name_key, who) ||
           (strlen(who) >= ID_LEAST && !strncasecmp(cli_text(o, "id"), who, strlen(who)));
}

static bool find_living(struct cli_client *c, const char *who, char *id, size_t cap)
{
    const msgpack_object *r = cli_peek(c, "members", NULL);
    for (const msgpack_object *m = NULL; cli_each(r, &m);)
        if (is_meant(m, "name", who) &&
            (cli_text_is(m, "state", "alive") || cli_text_is(m, "state", "suspect")))
            return cli_get_text(m, "id", id, cap);
    return false;
}

/* what: NULL if each entry says it. Returns how many there are. */
static unsigned name_all(const msgpack_object *r, const char *list, const char *count,
                         const char *what)
{
    const msgpack_object *all = cli_get(r, list);
    unsigned n = (unsigned)cli_get_number(r, count, 0);
    for (const msgpack_object *item = NULL; cli_each(all, &item);)
        fprintf(stderr, "  %s: %s\n", cli_text(item, "name"),
                what ? what : cli_text(item, "why_here"));
    if (n > cli_length(all))
        fprintf(stderr, "  and %u more\n", n - cli_length(all));
    return n;
}

static bool living_has_some(struct cli_client *c, const char *who, const char *id)
{
    bool tells;
    const struct cli_param *p = CLI_PARAMS(P_TEXT("host", id), P_NUMBER("left", 1));
    const msgpack_object *r = cli_peek(c, "drain.show", p);
    if (!r) {
        fprintf(stderr, "violin: %s doesn't tell which guests and disks it has\n", who);
        return true;
    }

    tells = cli_get(r, "left_here") != NULL;
    if (tells && cli_get_number(r, "guests_here", 0) + cli_get_number(r, "left_here", 0) < 1)
        return false;
    fprintf(stderr, "violin: these are on %s, and leave the domain with it:\n", who);
    name_all(r, "guests", "guests_here", "a guest of an environment");
    name_all(r, "left", "left_here", NULL);
    if (!tells)
        fprintf(stderr, "  any guests that are off, and their disks: it doesn't tell of these\n");
    return true;
}

/* What the living members know of an absent one. */
struct traces {
    char name[CLI_TEXT_MAX];
    char replicated[CLI_TEXT_MAX]; /* guests */
    bool may_have_only_key;        /* the authority's */
};

static void ask_member(const struct cli_client *c, const char *member, struct traces *t)
{
    struct cli_client there;

    cli_client_beside(&there, c, member);
    t->may_have_only_key &= !cli_is_true(cli_peek(&there, "cert", NULL), "authority_here");

    const msgpack_object *sent = cli_get(cli_peek(&there, "env.replicas", NULL), "sent");
    for (const msgpack_object *g = NULL; cli_each(sent, &g);)
        if (cli_text_is(g, "receiver", t->name) && cli_get(g, "guest"))
            vi_text_item(t->replicated, sizeof t->replicated, ", ", "%s", cli_text(g, "guest"));
    cli_disconnect(&there);
}

static void find_traces(struct cli_client *c, const char *who, struct traces *t)
{
    const msgpack_object *members = cli_peek(c, "members", NULL);

    /* A host that the members have forgotten is named by its id. */
    t->may_have_only_key = strspn(who, "0123456789abcdefABCDEF") >= ID_LEAST;
    for (const msgpack_object *m = NULL; cli_each(members, &m);)
        if (is_meant(m, "name", who))
            t->may_have_only_key = cli_get_text(m, "name", t->name, sizeof t->name);
    for (const msgpack_object *m = NULL; cli_each(members, &m);)
        if (cli_text_is(m, "state", "alive"))
            ask_member(c, cli_text(m, "id"), t);
}

static bool absent_has_some(struct cli_client *c, const char *who)
{
    struct traces t = {0};
    unsigned n = 0;

    find_traces(c, who, &t);
    const msgpack_object *r = cli_peek(c, "absent", NULL);
    for (const msgpack_object *item = NULL; cli_each(r, &item);) {
        if (!is_meant(item, "host", who))
            continue;
        if (n++ == 0)
            fprintf(stderr, "violin: %s is absent, and may have guests and their only disks:\n",
                    who);
        fprintf(stderr, "  of the environment %s\n", cli_text(item, "environment"));
    }
    if (t.replicated[0])
        fprintf(stderr, "violin: %s is absent, and has restore points of %s\n", who, t.replicated);
    if (t.may_have_only_key)
        fprintf(stderr,
                "violin: no host that answers has the authority's key, so %s may have the only "
                "copy: `violin authority import FILE` brings a saved one back\n",
                who);
    return n > 0 || t.replicated[0] || t.may_have_only_key;
}

/* Then the peer says why, and nobody needs to be warned. */
static bool will_be_refused(struct cli_client *c, const char *id)
{
    const msgpack_object *r = cli_peek(c, "cert", NULL);
    if (!r)
        return false;
    return (id && cli_text_is(r, "peer", id)) ||
           (!cli_is_true(r, "authority_here") && !strstr(cli_text(r, "capabilities"), "revoke"));
}

int cli_before_revoke(struct cli_client *c, const struct args *a)
{
    char id[64];
    const char *who = a->arg[0];
    bool lives = find_living(c, who, id, sizeof id);
    if (will_be_refused(c, lives ? id : NULL))
        return CLI_OK;

    bool some = lives ? living_has_some(c, who, id) : absent_has_some(c, who);
    bool has_last_images = lives && cli_name_last_images(c, id, stderr) > 0;
    if (!some && !has_last_images)
        return CLI_OK;
    return cli_confirm(a, "this revokes %s for good, and the domain loses what only that host has",
                       who);
}
