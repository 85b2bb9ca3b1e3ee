/* The first step of `violin env start`: standbys start the guests that are off on absent hosts.
 * What is wrong with the environment, the order after it says. */
#include <string.h>

#include "peer/client/commands/internal.h"

#define POLL_MS     500
#define START_POLLS (150000 / POLL_MS)
#define KNOWN_POLLS (15000 / POLL_MS)
#define HOSTS_MOST  64
#define NAME        80

struct takers {
    unsigned n;
    char host[HOSTS_MOST][NAME];
};

static void note_takers(struct takers *t, const msgpack_object *guests)
{
    for (const msgpack_object *guest = NULL; cli_each(guests, &guest) && t->n < HOSTS_MOST;) {
        unsigned k = 0;
        if (!cli_get_text(guest, "host", t->host[t->n], NAME))
            continue;
        while (strcmp(t->host[k], t->host[t->n]))
            k++;
        t->n += k == t->n;
    }
}

static void name_late(const msgpack_object *guests)
{
    for (const msgpack_object *guest = NULL; cli_each(guests, &guest);) {
        const char *why = cli_text(guest, "missing");
        fprintf(stderr, "violin: %s hasn't started on %s yet%s%s\n", cli_text(guest, "name"),
                cli_text(guest, "host"), why[0] ? ": " : "", why);
    }
}

static bool has_host(const msgpack_object *hosts, const char *name)
{
    for (const msgpack_object *host = NULL; cli_each(hosts, &host);)
        if (!strcmp(name, cli_text_of(host)))
            return true;
    return false;
}

/* An order goes to the hosts that are known to take part, and gossip takes a moment. */
static bool all_take_part(struct cli_client *c, const struct cli_param *env, const struct takers *t)
{
    const msgpack_object *r = t->n ? cli_peek(c, "env.show", env) : NULL;

    for (unsigned i = 0; r && i < t->n; i++)
        if (!has_host(cli_get(r, "hosts"), t->host[i]))
            return false;
    return true;
}

void cli_env_take_over(struct cli_client *c, const char *env)
{
    const msgpack_object *left = NULL;
    struct takers takers = {0};

    const struct cli_param *p = CLI_PARAM("name", env);
    for (unsigned i = 0; i < START_POLLS && (!i || cli_length(left)); i++) {
        if (i)
            cli_pause(POLL_MS);
        left = cli_get(cli_peek(c, "env.takeover", p), "guests");
        note_takers(&takers, left);
    }
    name_late(left);

    for (unsigned i = 0; i < KNOWN_POLLS && !all_take_part(c, p, &takers); i++)
        cli_pause(POLL_MS);
}
