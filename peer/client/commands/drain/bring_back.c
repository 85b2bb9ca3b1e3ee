/* See bring_back.h. */
#include "peer/client/commands/drain/bring_back.h"

#include "peer/client/commands/guest/config.h"
#include "peer/client/commands/internal.h"

#define LOOK_MS   500
#define NAME_TEXT 80

enum outcome { IS_BACK, IS_GONE, STAYS_AWAY };

struct homecoming {
    const struct cli_client *first;
    const char *host;
    bool json;
    unsigned n, away;
};

/* Migrations that the drain has begun go on, and their guests shall return, too. */
static int ask_for_sent(struct cli_client *c, const char *host, msgpack_object *sent)
{
    snprintf(c->other, sizeof c->other, "%s", host);
    cli_disconnect(c);

    for (bool has_said = false;; has_said = true) {
        int err = cli_call(c, "drain.sent", NULL, sent);
        if (err || cli_get_number(sent, "leaving", 0) < 1)
            return err;
        if (cli_is_overdue(c))
            return cli_time_out(c);

        if (!has_said)
            fprintf(stderr, "waiting for the guests that are still leaving %s\n", host);
        cli_pause(LOOK_MS);
    }
}

/* The messages of a migration call the guest as the command has. */
static bool name_means(struct cli_client *c, const char *name, const char *uuid)
{
    const msgpack_object *found = cli_get(cli_peek(c, "locate", CLI_PARAM("guest", name)), "found");

    return cli_length(found) == 1 && cli_text_is(found->via.array.ptr, "uuid", uuid);
}

/* `name` gets the guest's present one: its former host notes the one in its file. After STAYS_AWAY,
 * c->error says why. */
static enum outcome fetch(const struct homecoming *h, struct cli_client *c, char name[NAME_TEXT],
                          const char *uuid)
{
    struct cli_migration shown = cli_migration_new();
    msgpack_object r;

    if (cli_try(c, "locate", CLI_PARAM("guest", uuid), &r))
        return STAYS_AWAY;

    const msgpack_object *found = cli_get(&r, "found");
    if (!cli_length(found) && !cli_length(cli_get(&r, "missing")))
        return IS_GONE;
    if (cli_length(found))
        (void)cli_get_text(found->via.array.ptr, "name", name, NAME_TEXT);
    if (cli_length(found) == 1 && cli_text_is(found->via.array.ptr, "host", h->host))
        return IS_BACK;

    c->name = name_means(c, name, uuid) ? name : uuid;
    c->finds = "guest"; /* for the next call */
    c->quiet = true;
    if (cli_begin(c, "migrate", CLI_PARAMS(P_TEXT("guest", c->name), P_TEXT("host", h->host)), &r))
        return STAYS_AWAY;
    return cli_await(c, h->json ? NULL : cli_show_handover, &shown, &r) ? STAYS_AWAY : IS_BACK;
}

static void print_json_text(const char *before, const char *text)
{
    fputs(before, stdout);
    cli_json_text(text);
}

static void report(const struct homecoming *h, const char *name, enum outcome is, const char *why)
{
    static const char *const words[] = {
        [IS_BACK] = "back", [IS_GONE] = "gone", [STAYS_AWAY] = "away"};

    if (h->json) {
        print_json_text(h->n ? ",{\"name\":" : "{\"name\":", name);
        print_json_text(",\"outcome\":", words[is]);
        if (is == STAYS_AWAY)
            print_json_text(",\"why\":", why);
        printf("}");
    } else if (is == STAYS_AWAY) {
        printf("%s isn't back: %s\n", name, why);
    } else if (is == IS_GONE) {
        printf("%s doesn't exist any more\n", name);
    }
    fflush(stdout);
}

static void bring_back_one(struct homecoming *h, const msgpack_object *guest)
{
    struct cli_client c;
    char name[NAME_TEXT] = "", uuid[48] = "";

    (void)cli_get_text(guest, "name", name, sizeof name);
    (void)cli_get_text(guest, "uuid", uuid, sizeof uuid);
    cli_client_beside(&c, h->first, ""); /* so that the list of guests stays valid */
    bool is_late = cli_is_overdue(&c);
    enum outcome is = is_late ? STAYS_AWAY : fetch(h, &c, name, uuid);

    report(h, name, is, is_late ? "the time of `--timeout` is over" : c.error);
    h->n++;
    h->away += is == STAYS_AWAY;
    cli_disconnect(&c);
}

int cli_bring_back(struct cli_client *c, const struct args *a, const char *host)
{
    struct homecoming h = {c, host, .json = a->json};
    msgpack_object sent;
    int err = ask_for_sent(c, host, &sent);
    if (err)
        return err;

    if (a->json) {
        print_json_text("{\"host\":", host);
        printf(",\"draining\":false,\"sent\":[");
    }
    for (const msgpack_object *g = NULL; cli_each(cli_get(&sent, "guests"), &g);)
        bring_back_one(&h, g);

    if (a->json)
        printf("]}\n");
    if (h.away)
        return cli_fail("%u of %u guest(s) aren't back on %s: this command can be repeated", h.away,
                        h.n, host);
    if (!a->json)
        printf("no guest that the drain sent from %s is still away\n", host);
    return CLI_OK;
}
