/* Asks all hosts whether another guest, running or off, has what a draft wants: its name, its UUID,
 * a MAC address or a shared disk. The draft claims these first, so of two orders at the same time
 * at least one sees the other. */
#include "peer/daemon/edits/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/mac.h"
#include "peer/daemon/remote/remote.h"
#include "xen/storage_id.h"

enum {
    OF_NAME,
    OF_UUID,
    OF_MACS,
    OF_DISKS = OF_MACS + HV_VIFS_MAX,
    QUESTIONS = OF_DISKS + HV_DISKS_MAX
};

struct question {
    const char *what; /* NULL: there is nothing to ask */
    char key[GUEST_KEY];
    const char *shown; /* NULL: the key */
    unsigned line;
};

static struct question of_mac(const struct draft *t, unsigned i)
{
    struct question q = {"MAC address", .line = t->next.bridge[i].line};

    if (i >= t->next.is.n_vifs || guest_has_mac(&t->was, t->next.is.vifs[i].mac))
        return (struct question){0};
    mac_format(t->next.is.vifs[i].mac, q.key);
    return q;
}

static struct question of_disk(const struct draft *t, unsigned i)
{
    struct question q = {"disk", .shown = t->next.disk[i].text, .line = t->next.disk[i].line};
    const struct hv_disk *k = &t->next.is.disks[i], *had = guest_same_data(&t->was, k);
    bool is_new = i < t->next.is.n_disks && (!had || had->readonly != k->readonly);

    return is_new && guest_disk_key(k, k->readonly, q.key) ? q : (struct question){0};
}

static struct question question_of(const struct draft *t)
{
    const struct hv_description *g = &t->next.is;
    struct question q = {0};

    if (t->question >= OF_DISKS)
        return of_disk(t, t->question - OF_DISKS);
    if (t->question >= OF_MACS)
        return of_mac(t, t->question - OF_MACS);

    if (t->question == OF_NAME && strcmp(g->name, t->was.name) != 0) {
        q = (struct question){"name", .line = t->next.name_line};
        strcpy(q.key, g->name);
    } else if (t->question == OF_UUID && t->is_new && t->next.uuid_line) {
        q = (struct question){"UUID", .line = t->next.uuid_line};
        vi_uuid_format(&g->uuid, q.key);
    }
    return q;
}

static bool is_itself(const struct draft *t, const struct roster *r, const struct roster_row *row)
{
    bool is_here = vi_id_equal(&r->host[row->host].id, &t->d->me.id);
    bool has_its_uuid = vi_id_equal(&row->is.id, &t->next.is.uuid);
    struct found_guest g;

    if (!t->is_new || !is_here)
        return !t->is_new && has_its_uuid;
    if (!host_find_by_id(t->d, &row->is.id, &g))
        return has_its_uuid && !strcmp(row->is.state, ROSTER_RESTORING);

    /* `xl` has started it so far, from the file that Violin gets now. */
    return t->text[0] && found_is_left_to_xl(&g) && !strcmp(g.name, t->next.is.name);
}

static void warn_of_silence(struct draft *t, const struct roster *r)
{
    const struct roster_host *missing = roster_first_missing(r);
    char text[OBJECTION_TEXT];
    if (!missing)
        return;

    snprintf(text, sizeof text, "%s %s, so its guests weren't compared with %s",
             ROSTER_HOST_NAME(r, missing), roster_reply_text(missing->reply), t->next.is.name);
    if (!t->found.n || strcmp(t->found.warning[t->found.n - 1], text) != 0)
        objections_warn(&t->found, "%s", text);
}

static void ask_next(struct draft *t);

static void on_roster(struct roster *r)
{
    struct draft *t = r->call;
    const struct question q = question_of(t);
    if (t->d->stopping)
        return; /* edits_free() answers */

    for (const struct roster_row *row = r->row; row < r->row + r->n_rows; row++) {
        if (is_itself(t, r, row))
            continue;

        bool is_claim = !strcmp(row->is.state, ROSTER_RESTORING);
        draft_refuse(t, VI_EEXIST, q.line, "the %s `%s` belongs to the guest %s on %s (%s)", q.what,
                     q.shown ? q.shown : q.key, row->is.name,
                     net_member_name(t->d, &r->host[row->host].id),
                     is_claim ? "being created or changed" : row->is.state);
        return;
    }

    warn_of_silence(t, r);
    t->question++;
    ask_next(t);
}

static void ask_next(struct draft *t)
{
    while (t->question < QUESTIONS && !question_of(t).what)
        t->question++;
    if (t->question == QUESTIONS) {
        t->is_unique(t);
        return;
    }

    const struct question q = question_of(t);
    struct roster_question asked = {.remembered = true};
    strcpy(asked.name, q.key);
    if (!remote_ask_roster(t->d, &asked, on_roster, t))
        draft_refuse(t, VI_EAGAIN, 0, "%s is busy: try again", t->d->me.name);
}

void draft_check_unique(struct draft *t, draft_step *then)
{
    const struct hv_description *other;

    /* A roster has one row for each UUID, so it wouldn't show this. */
    for (unsigned pos = 0; (other = host_next_restored(t->d, &pos));)
        if (vi_id_equal(&other->uuid, &t->next.is.uuid) || !strcmp(other->name, t->next.is.name)) {
            draft_refuse(t, VI_EAGAIN, 0, "another command is creating or changing %s",
                         other->name);
            return;
        }

    t->claims = !t->only_checks;
    t->is_unique = then;
    ask_next(t);
}
