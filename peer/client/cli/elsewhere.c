/* Leads a command's calls to another member: the one of `--host`, or the one that has the guest or
 * disk which this host lacks. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/base/phrases.h"
#include "peer/base/text.h"
#include "peer/client/cli/command.h"

#define MISSING_NAMED 5
#define HOST_TEXT     256
#define SEARCHES      6   /* for a guest or disk that migrates on while the command waits */
#define TRANSIT_MS    200 /* times the number of searches so far */

static int use_other(struct cli_client *c)
{
    msgpack_object r;
    int err;
    if (!c->other[0] || c->uses_other)
        return 0;

    err = cli_call_plain(c, "host.use", CLI_PARAM("host", c->other), &r);
    c->uses_other = !err;
    return err;
}

void cli_print_lacking(const msgpack_object *roster, const char *consequence)
{
    const msgpack_object *missing = cli_get(roster, "missing");
    uint32_t n = cli_length(missing), named = n < MISSING_NAMED ? n : MISSING_NAMED;
    double more = n - named + cli_get_number(roster, "unasked", 0);

    fflush(stdout);
    for (uint32_t i = 0; i < named; i++) {
        const msgpack_object *m = &missing->via.array.ptr[i];
        fprintf(stderr, "violin: %s %s: %s\n", cli_text(m, "host"), cli_text(m, "why"),
                consequence);
    }
    if (more > 0)
        fprintf(stderr, "violin: the same holds for %.0f more host(s)\n", more);
}

static void name_missing(struct cli_client *c, const msgpack_object *missing)
{
    if (!cli_length(missing) || c->code != VI_ENOTFOUND)
        return;

    vi_text_add(c->error, sizeof c->error, ". It may be on %s, which %s%s",
                cli_text(missing->via.array.ptr, "host"), cli_text(missing->via.array.ptr, "why"),
                cli_length(missing) > 1 ? ", or on another that `violin guests --all` names" : "");
}

enum hold { HOLD_ARRIVING, HOLD_LEAVING, HOLD_SETTLED };

static enum hold hold_of(const msgpack_object *place)
{
    const msgpack_object *status = cli_get(place, "status");

    if (cli_text_is(place, "state", "arriving") || cli_text_is(status, "state", "arriving"))
        return HOLD_ARRIVING;
    if (cli_text_is(place, "state", "migrating") || cli_text_is(status, "state", "migrating"))
        return HOLD_LEAVING;
    return HOLD_SETTLED;
}

static bool has_failed_over(const msgpack_object *from, const msgpack_object *to)
{
    return cli_text_is(cli_get(from, "status"), "reason", "no-quorum") &&
           cli_text_is(cli_get(to, "status"), "state", "running");
}

/* Both hosts list a guest that migrates, and they don't answer at the same instant. After a
 * failover, the former host lists its fenced copy until it has heard of that. */
static bool counts(const msgpack_object *found, const msgpack_object *place)
{
    for (const msgpack_object *other = NULL; cli_each(found, &other);) {
        bool is_ahead = hold_of(other) > hold_of(place) || has_failed_over(place, other);
        if (is_ahead && cli_text_is(other, "uuid", cli_text(place, "uuid")))
            return false;
    }
    return cli_length(found) == 1 || !cli_text_is(place, "state", "arriving");
}

/* The one host that has it, if that is another. Else NULL, and the first error is printed. */
static const msgpack_object *choose(struct cli_client *c, const msgpack_object *roster)
{
    const msgpack_object *found = cli_get(roster, "found"), *one = NULL;
    char hosts[300] = "";
    unsigned n = 0;
    bool here = false;
    for (const msgpack_object *place = NULL; cli_each(found, &place);) {
        if (!counts(found, place) || !cli_get(place, "host"))
            continue;
        one = place;
        here |= cli_is_true(one, "here");
        vi_text_item(hosts, sizeof hosts, ", ", "%s", cli_text(one, "host"));
        n++;
    }
    if (n == 1 && !here)
        return one;

    if (n > 1 && !here) {
        c->code = VI_EEXIST;
        snprintf(c->error, sizeof c->error,
                 "there is a `%.80s` on each of %s: choose with `violin --host HOST`", c->name,
                 hosts);
    }
    if (!n)
        name_missing(c, cli_get(roster, "missing"));
    if (!c->quiet)
        cli_print_error(c);
    return NULL;
}

/* The id of this host's copy of the disk, of whatever kind. False: it has none. */
static bool own_copy(struct cli_client *c, char *id, size_t cap)
{
    const msgpack_object *r = c->disk ? cli_peek(c, "disk.list", NULL) : NULL;

    for (const msgpack_object *disk = NULL; cli_each(cli_get(r, "disks"), &disk);)
        if (cli_text_is(disk, "name", c->disk))
            return cli_get_text(disk, "id", id, cap);
    return false;
}

static bool is_one_disk_twice(const msgpack_object *found)
{
    return cli_length(found) == 2 &&
           cli_text_is(&found->via.array.ptr[1], "uuid", cli_text(found->via.array.ptr, "uuid"));
}

/* While a migration passes the role on, two hosts or none may report the primary copy. */
static const msgpack_object *locate_primary(struct cli_client *c, const char *disk)
{
    for (unsigned searches = 1;; searches++) {
        const msgpack_object *roster = cli_peek(c, "locate", CLI_PARAM("disk", disk));
        const msgpack_object *found = cli_get(roster, "found");
        bool is_nowhere = roster && !cli_length(found) && !cli_length(cli_get(roster, "missing"));
        unsigned most = is_one_disk_twice(found) ? SEARCHES : is_nowhere ? SEARCHES / 2 : 1;

        if (searches >= most)
            return roster;
        cli_pause(searches * TRANSIT_MS);
    }
}

/* Another host's disk of the name may be another disk, so a copy here leads only to its own. */
static const msgpack_object *locate(struct cli_client *c, const char *kind)
{
    char id[80];
    bool has_copy = own_copy(c, id, sizeof id);
    if (has_copy && strcmp(kind, "disk") != 0)
        return NULL;

    const msgpack_object *roster = !strcmp(kind, "disk")
                                       ? locate_primary(c, has_copy ? id : c->name)
                                       : cli_peek(c, "locate", CLI_PARAM(kind, c->name));
    const msgpack_object *found = cli_get(roster, "found");
    if (!has_copy || !cli_length(found)) /* it still names the hosts that don't answer */
        return roster;
    return cli_text_is(found->via.array.ptr, "name", c->disk) ? roster : NULL;
}

/* The error of this host stays, in case that no other has it either. */
static const msgpack_object *search(struct cli_client *c, const char *kind)
{
    bool quiet = c->quiet;
    int code = c->code;

    const msgpack_object *r = locate(c, kind);
    c->quiet = quiet;
    c->code = code;
    return r;
}

static bool is_in_transit(const msgpack_object *roster)
{
    for (const msgpack_object *place = NULL; cli_each(cli_get(roster, "found"), &place);)
        if (hold_of(place) != HOLD_SETTLED)
            return true;
    return false;
}

static bool is_here(const msgpack_object *roster)
{
    const msgpack_object *found = cli_get(roster, "found");

    for (const msgpack_object *place = NULL; cli_each(found, &place);)
        if (cli_is_true(place, "here") && counts(found, place))
            return true;
    return false;
}

static bool lacks_guest(const struct cli_client *c)
{
    if (c->code == VI_ESTATE && strstr(c->error, PHRASE_START_THERE))
        return true; /* its former host stands by for it */
    return c->code == VI_ENOTFOUND &&
           (strstr(c->error, PHRASE_NO_GUEST) || strstr(c->error, PHRASE_NO_VISITOR) ||
            strstr(c->error, PHRASE_USE_THERE));
}

/* A migration's source keeps a stale or standby copy, so its refusal has other words. */
static bool lacks_disk(const struct cli_client *c)
{
    return !strcmp(c->follows, "disk") &&
           (strstr(c->error, PHRASE_NO_DISK) || strstr(c->error, PHRASE_NOT_PRIMARY) ||
            strstr(c->error, PHRASE_NO_USER));
}

/* A host says that it lacks the guest or disk, although the search has found it there. Then that is
 * between two hosts, or has migrated between the two questions. True: search again. */
static bool has_slipped(struct cli_client *c, bool in_transit, unsigned searches)
{
    bool lacks_migration = strstr(c->error, PHRASE_MIGRATING_FROM);

    if (!(lacks_guest(c) || lacks_disk(c)) || lacks_migration)
        return false;
    if (in_transit && searches == SEARCHES) {
        c->code = VI_ESTATE;
        snprintf(c->error, sizeof c->error, "%.80s is migrating: see `violin handover list`",
                 c->name);
    }
    return searches < (in_transit ? SEARCHES : SEARCHES / 2);
}

/* False: the error of this host stands, and is printed. */
static bool go_where_it_is(struct cli_client *c, const msgpack_object *roster, char told[HOST_TEXT])
{
    const msgpack_object *there = choose(c, roster);

    if (!there || !cli_get_text(there, "host_id", c->other, sizeof c->other))
        return false;

    c->found = true;
    if (!cli_text_is(there, "host", told) && cli_get_text(there, "host", told, HOST_TEXT))
        fprintf(stderr, "%s is on %s\n", c->name, told);
    return true;
}

static int have_peer_retry(struct cli_client *c, const char *method, const struct cli_param *params,
                           msgpack_object *result)
{
    c->code = 0;
    int err = cli_call_plain(c, "retry", NULL, result);
    if (c->code == VI_ENOTFOUND)
        return cli_own_retry(c, method, params, result);
    return err ? err : cli_call_plain(c, method, params, result);
}

static int call_patiently(struct cli_client *c, const char *method, const struct cli_param *params,
                          msgpack_object *result, bool *has_waited)
{
    bool quiet = c->quiet, waits = !c->silent && !c->impatient && !c->patience_s;

    c->quiet = true;
    int err = cli_call_plain(c, method, params, result);
    *has_waited = err == CLI_FAILED && c->code == VI_EAGAIN && waits;
    if (*has_waited)
        err = have_peer_retry(c, method, params, result);
    c->quiet = quiet;
    return err == CLI_FAILED && !quiet && !c->silent ? cli_print_error(c) : err;
}

/* An error in an answer isn't printed. */
static int call_quietly(struct cli_client *c, const char *method, const struct cli_param *params,
                        msgpack_object *result, bool *has_waited)
{
    bool quiet = c->quiet;

    c->code = 0;
    c->quiet = true;
    int err = call_patiently(c, method, params, result, has_waited);
    c->quiet = quiet;
    return err;
}

static bool may_be_elsewhere(const struct cli_client *c, int err)
{
    return err == CLI_FAILED && (c->code == VI_ENOTFOUND || c->code == VI_ESTATE);
}

static void come_back(struct cli_client *c)
{
    cli_disconnect(c);
    c->other[0] = '\0';
    c->found = false;
}

/* Tries this host, and then the one that has the guest or disk. If the call has waited there, a
 * migration may have taken that away, so the search begins anew. It also does near the end of a
 * migration, when neither host takes commands for the guest. */
static int call_where_it_is(struct cli_client *c, const char *kind, const char *method,
                            const struct cli_param *params, msgpack_object *result)
{
    char told[HOST_TEXT] = "";
    bool has_waited;
    int err;

    for (unsigned searches = 1;; searches++) {
        err = call_quietly(c, method, params, result, &has_waited);
        if (!may_be_elsewhere(c, err))
            break;

        const msgpack_object *roster = search(c, kind);
        bool migrates = is_in_transit(roster);
        if (is_here(roster) && has_slipped(c, migrates, searches)) {
            cli_pause(migrates ? searches * TRANSIT_MS : 0);
            continue;
        }

        /* At a migration's end, one host may answer just before it has it, and one just after. */
        bool has_vanished = (told[0] || has_waited) && !cli_length(cli_get(roster, "found"));
        if (has_vanished && searches < SEARCHES / 2) {
            cli_pause(searches * TRANSIT_MS);
            continue;
        }
        if (!go_where_it_is(c, roster, told) || (err = use_other(c)))
            return err;

        err = call_quietly(c, method, params, result, &has_waited);
        bool may_have_left = has_waited || has_slipped(c, migrates, searches);
        if (!may_have_left || !may_be_elsewhere(c, err) || searches == SEARCHES)
            break;
        come_back(c);
        cli_pause(migrates ? searches * TRANSIT_MS : 0);
    }
    return err == CLI_FAILED && c->code && !c->quiet ? cli_print_error(c) : err;
}

/* An earlier question of the command has found the guest, which may have migrated since. */
static int order_where_it_was(struct cli_client *c, const char *method,
                              const struct cli_param *params, msgpack_object *result)
{
    bool has_waited;
    int err = call_quietly(c, method, params, result, &has_waited);

    if (err == CLI_FAILED && lacks_guest(c)) {
        come_back(c);
        return call_where_it_is(c, c->follows, method, params, result);
    }
    return err == CLI_FAILED && !c->quiet && !c->silent ? cli_print_error(c) : err;
}

int cli_call(struct cli_client *c, const char *method, const struct cli_param *params,
             msgpack_object *result)
{
    const char *finds = c->other[0] ? NULL : c->finds;
    bool has_waited;
    int err = use_other(c);
    if (err)
        return err;

    bool follows_guest = c->follows && !strcmp(c->follows, "guest");
    if (!finds && follows_guest && !strcmp(method, "operation.start"))
        return order_where_it_was(c, method, params, result);
    if (!finds)
        return call_patiently(c, method, params, result, &has_waited);

    c->follows = finds;
    c->finds = NULL;
    return call_where_it_is(c, finds, method, params, result);
}
