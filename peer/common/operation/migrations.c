/* Operations that migrate a guest, or a whole environment. */
#include "peer/common/operation/internal.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/move_words.h"

/* A short migration's end is seen soon, and a long one costs few questions. */
#define LOOK_MIN     (10 * VI_MSEC)
#define LOOK_MAX     (50 * VI_MSEC)
#define LOOK_PART    100 /* of the time so far */
#define IMAGES_MAX   (10 * VI_MIN)
#define OFFER_MAX    (20 * VI_SEC) /* between two offers, while images are fetched */
#define SETTLE_MAX   (3 * VI_SEC)
#define READY_MAX    (20 * VI_SEC) /* until a destination has its hypervisor and bridges */
#define NEWS_MAX     (15 * VI_SEC) /* until another domain knows that an environment may come */
#define TAKEOVER_MAX (15 * VI_SEC) /* until a representative that answers knows of a move */
#define NO_LEAD_MAX  VI_MIN        /* until another representative has taken a move over */
#define ABSENT_MAX_S 180           /* in which a destination may boot, and say what it has done */

bool op_handover_has_ended(struct vi_reader h)
{
    bool needs_person = vi_field_flag(h, "undecided") && !vi_field_flag(h, "witnesses_decide");

    return vi_field_is(h, "state", "done") || vi_field_is(h, "state", "aborted") ||
           vi_field_is(h, "state", "refused") || vi_field_is(h, "state", "lost") || needs_person;
}

static void conclude(struct operation *o)
{
    struct vi_reader h = op_read(&o->progress);
    bool moved = vi_field_is(h, "state", "done");

    if (moved && o->kind->accepted == op_start)
        op_start_after(o, h);
    else if (o->kind->accepted == op_migration_cancelled ? vi_field_is(h, "state", "aborted")
                                                         : moved)
        op_done(o);
    else if (vi_field_is(h, "state", "refused") && vi_has_field(h, "to"))
        op_fail(o, VI_EREFUSED, "the guest was not moved: %s says: %s", op_text(h, "to"),
                op_text(h, "why"));
    else if (vi_field_flag(h, "undecided"))
        op_fail(o, VI_ESTATE, "the migration is undecided (see `violin handover list`): %s",
                op_text(h, "why"));
    else
        op_fail(o, VI_ESTATE, "the guest was not moved: %s", op_text(h, "why"));
}

/* The destination ends its part a moment after the source. One that can't be asked, as in another
 * domain, changes nothing about the result. */
static void on_destination(struct operation *o, const struct operation_answer *a)
{
    if (a->err || op_handover_has_ended(a->is) || a->now >= o->until)
        conclude(o);
    else
        op_again(o, LOOK_MIN);
}

/* A refusal has only a sentence, so its cause is asked for. */
static void on_refuser(struct operation *o, const struct operation_answer *a)
{
    if (!vi_field_flag(a->is, "again") || o->cancelled) {
        conclude(o);
        return;
    }

    snprintf(o->note, sizeof o->note, "waiting for %.80s to get ready", op_text(a->is, "to"));
    op_order(o, VI_SEC);
}

static void ask_destination(struct operation *o, operation_step *then, struct vi_reader h)
{
    op_ask(o, then, "handover.show", "id", o->work);
    vi_field_text(h, "to", o->next.host, sizeof o->next.host);
}

static void count_copied(struct operation *o, struct vi_reader h)
{
    op_counts(o, vi_field_number(h, "disk_in_sync_mib") + vi_field_number(h, "bytes") / (1 << 20),
              vi_field_number(h, "disk_mib") + vi_field_number(h, "memory_mib"));
}

/* The source itself waits on, until that host or a person says where the guest runs. */
static bool has_lost_destination(struct vi_reader h)
{
    return vi_field_flag(h, "other_host_absent") && vi_field_is(h, "state", "go") &&
           vi_field_number(h, "since_s") > ABSENT_MAX_S;
}

static void on_source(struct operation *o, const struct operation_answer *a)
{
    vi_time age = a->now - o->began;
    bool may_offer_again = o->params.bytes && !o->is_stale;
    if (op_is_forgotten(o, a) || !op_shows(o, a))
        return;

    o->cancelled |= vi_field_flag(a->is, "cancelled");
    count_copied(o, a->is);
    if (has_lost_destination(a->is)) {
        op_fail(o, VI_ESTATE,
                "the migration is undecided (see `violin handover list`): %s has been given the "
                "guest, and doesn't answer",
                op_text(a->is, "to"));
    } else if (!op_handover_has_ended(a->is)) {
        op_again(o, vi_rest(age / LOOK_PART, 1, LOOK_MIN, LOOK_MAX));
    } else if (vi_field_flag(a->is, "again") && may_offer_again && !o->cancelled &&
               age < IMAGES_MAX) {
        snprintf(o->note, sizeof o->note, "waiting for %.80s to fetch the guest's images",
                 op_text(a->is, "to"));
        op_order(o, vi_rest(age / 2, 1, VI_SEC, OFFER_MAX));
    } else if (vi_field_is(a->is, "state", "done") || o->cancelled) {
        o->cancel.method = NULL;
        o->until = a->now + SETTLE_MAX;
        ask_destination(o, on_destination, a->is);
    } else if (vi_field_is(a->is, "state", "refused") && may_offer_again && age < READY_MAX) {
        ask_destination(o, on_refuser, a->is);
    } else {
        conclude(o);
    }
}

static void follow(struct operation *o, const char *handover)
{
    snprintf(o->work, sizeof o->work, "%.*s", VI_ID_TEXT, handover);
    o->note[0] = '\0';
    op_cancels_by(o, "handover.cancel", "guest", o->work);
    op_ask(o, on_source, "handover.show", "id", o->work);
}

void op_migration(struct operation *o, const struct operation_answer *a)
{
    follow(o, op_text(a->is, "handover"));
}

void op_migration_cancelled(struct operation *o, const struct operation_answer *a)
{
    op_migration(o, a);
    o->cancel.method = NULL;
}

void operation_follow_migration(struct operation *o, vi_time now, const char *guest,
                                const char *handover)
{
    *o = (struct operation){
        .kind = operation_kind_of("migrate"), .began = now, .answered = now, .part = -1};
    snprintf(o->subject, sizeof o->subject, "%s", guest);
    o->milestones++;
    follow(o, handover);
}

/* ---- after a restart ----
 * A host resumes the migrations that weren't over, and forgets the others. */

static bool is_source(const struct operation *o, struct vi_reader place)
{
    if (!o->host[0])
        return vi_field_flag(place, "here");
    return vi_field_is(place, "host_id", o->host) || vi_field_is(place, "host", o->host);
}

static bool has_arrived(const struct operation *o, struct vi_reader place)
{
    const char *wanted = op_param(o, "host");

    return !is_source(o, place) && (!wanted[0] || vi_field_is(place, "host", wanted) ||
                                    vi_field_is(place, "host_id", wanted));
}

static void conclude_from_place(struct operation *o, struct vi_reader place)
{
    bool is_done = has_arrived(o, place);
    char why[OPERATION_NAME];

    snprintf(why, sizeof why, "Violin was restarted, and the guest is on %.80s",
             op_text(place, "host"));
    if (op_reconstruct_from(o, "handover.show",
                            PARAMS(P_TEXT("id", o->work), P_TEXT("guest", op_text(place, "name")),
                                   P_TEXT("uuid", op_text(place, "uuid")),
                                   P_TEXT("state", is_done ? "done" : "aborted"),
                                   P_TEXT(is_done ? "to" : "from", op_text(place, "host")),
                                   P_TEXT("why", why))))
        conclude(o);
}

static void on_guest_located(struct operation *o, const struct operation_answer *a)
{
    struct vi_items place = vi_field_items(a->is, "found");

    if (place.left != 1 || !vi_items_next(&place) || vi_field_is(place.item, "state", "arriving"))
        op_look_again(o, a);
    else if (o->kind->accepted == op_start && is_source(o, place.item))
        op_repeat(o, a);
    else
        conclude_from_place(o, place.item);
}

/* The order's answer was lost, and the source may have forgotten a migration that has ended. */
static void on_arrival_sought(struct operation *o, const struct operation_answer *a)
{
    struct vi_items place = vi_field_items(a->is, "found");
    bool is_settled =
        place.left == 1 && vi_items_next(&place) && !vi_field_is(place.item, "state", "arriving");

    if (is_settled && has_arrived(o, place.item))
        conclude_from_place(o, place.item);
    else
        op_repeat(o, a);
}

/* Any other may be another command's, and a second start does no harm. */
static bool may_have_led_to_start(struct vi_reader h)
{
    return vi_field_is(h, "state", "done") ||
           (vi_field_flag(h, "off") && !op_handover_has_ended(h));
}

static bool is_its_handover(const struct operation *o, struct vi_reader h)
{
    bool has_guest = vi_field_is(h, "guest", o->subject) || vi_field_is(h, "uuid", o->subject);
    bool is_recent = vi_field_number(h, "since_s") * VI_SEC <= (double)(o->answered - o->began);
    const char *wanted = op_param(o, "host");

    if (o->work[0])
        return vi_field_is(h, "id", o->work);
    if (o->kind->accepted == op_start && !may_have_led_to_start(h))
        return false;
    return has_guest && is_recent && !o->is_stale && vi_field_is(h, "role", "source") &&
           (!wanted[0] || vi_field_is(h, "to", wanted));
}

static void on_handovers(struct operation *o, const struct operation_answer *a)
{
    /* Another domain doesn't list its migrations, but a second start does no harm. */
    bool starts_abroad = a->err == VI_EAUTH && o->kind->accepted == op_start;
    if (!starts_abroad && !op_sees(o, a))
        return;

    for (struct vi_items h = op_items(a->is); !starts_abroad && vi_items_next(&h);) {
        if (!is_its_handover(o, h.item))
            continue;
        if (op_reconstruct_from(o, o->kind->method, PARAM("handover", op_text(h.item, "id"))))
            follow(o, op_text(h.item, "id"));
        return;
    }

    /* Without a destination, a guest that is elsewhere may have been there before the order. */
    bool names_destination = o->kind->accepted == op_migration && op_param(o, "host")[0];
    if (!o->work[0] && !names_destination) {
        op_repeat(o, a);
        return;
    }
    op_ask(o, o->work[0] ? on_guest_located : on_arrival_sought, "locate", "guest", o->subject);
    o->next.host[0] = '\0';
}

void op_recover_migration(struct operation *o, const struct operation_answer *a)
{
    (void)a;
    op_ask(o, on_handovers, "handover.list", "", "");
}

/* ---- an environment ---- */

/* A move takes the guests of the hosts that answer when it begins. */
static void on_guests_behind(struct operation *o, const struct operation_answer *a)
{
    if (a->err != VI_ENOTFOUND && !op_sees(o, a)) /* a removed environment has no guests */
        return;

    for (struct vi_items g = vi_field_items(a->is, "guests"); vi_items_next(&g);)
        if (vi_field_flag(g.item, "moves_with_env") && !vi_has_field(g.item, "domain")) {
            op_fail(o, VI_ESTATE,
                    "not all guests of %s have moved: %s is still on %s, so repeat the command",
                    o->subject, op_text(g.item, "name"), op_text(g.item, "host"));
            return;
        }

    for (struct vi_items h = vi_field_items(a->is, "missing"); vi_items_next(&h);)
        if (vi_field_flag(h.item, "takes_part") && !vi_has_field(h.item, "domain")) {
            op_fail(o, VI_ETIMEDOUT, "not all guests of %s have moved: %s %s, and may have some",
                    o->subject, op_text(h.item, "host"), op_text(h.item, "why"));
            return;
        }
    op_done(o);
}

bool op_move_is_orphaned(const struct operation *o, const struct operation_answer *a)
{
    return o->lost_since && a->now - o->lost_since >= TAKEOVER_MAX;
}

static void on_move(struct operation *o, const struct operation_answer *a)
{
    if (op_move_is_orphaned(o, a) && op_is_forgotten(o, a))
        return;

    strcpy(o->note, a->err ? "nobody answers for the move now; asking again for a minute" : "");
    if (!op_shows_within(o, a, NO_LEAD_MAX))
        return;

    op_counts(o, vi_field_number(a->is, "moved"), vi_field_number(a->is, "of"));
    if (!vi_field_flag(a->is, "over"))
        op_again(o, OP_SOON);
    else if (vi_field_is(a->is, "phase", "moved"))
        op_ask(o, on_guests_behind, "guests.all", "env", o->subject);
    else if (vi_field_flag(a->is, "again") && !o->cancelled && a->now - o->began < NEWS_MAX)
        op_order(o, VI_SEC);
    else
        op_fail(o, vi_field_is(a->is, "phase", "refused") ? VI_EREFUSED : VI_ESTATE,
                "not all guests of %s have moved: %s", o->subject,
                move_phase_words(op_text(a->is, "why")));
}

void op_env_move(struct operation *o, const struct operation_answer *a)
{
    if (vi_has_field(a->is, "abroad")) {
        op_recall(o, a);
        return;
    }

    vi_field_text(a->is, "id", o->work, sizeof o->work);
    op_cancels_by(o, "env.move.cancel", "id", o->work);
    op_ask(o, on_move, "env.move.show", "id", o->work);
}

static void conclude_move(struct operation *o, unsigned moved)
{
    if (op_reconstruct_from(o, "env.move.show",
                            PARAMS(P_TEXT("phase", "moved"), P_BOOL("over", true),
                                   P_NUMBER("moved", moved), P_NUMBER("of", moved))))
        op_done(o);
}

/* The first order may have been a recall, and have brought them all home. */
static void on_move_repeated(struct operation *o, const struct operation_answer *a)
{
    if (a->reason == VI_NONE_ABROAD)
        conclude_move(o, 0);
    else
        op_on_ordered(o, a);
}

static void repeat_move(struct operation *o, const struct operation_answer *a)
{
    op_repeat(o, a);
    if (o->then == op_on_ordered)
        o->then = on_move_repeated;
}

static void on_guests_of_move(struct operation *o, const struct operation_answer *a)
{
    unsigned moved = 0, staying = 0, unsure = vi_field_items(a->is, "missing").left;
    if (!op_sees(o, a))
        return;

    for (struct vi_items g = vi_field_items(a->is, "guests"); vi_items_next(&g);) {
        if (vi_field_is(g.item, "state", "migrating") || vi_field_is(g.item, "state", "arriving"))
            unsure++;
        else if (vi_field_is(g.item, "domain", op_param(o, "domain")))
            moved++;
        else if (!vi_field_is(g.item, "state", "off"))
            staying++;
    }

    if (unsure)
        op_look_again(o, a);
    else if (moved && !staying)
        conclude_move(o, moved);
    else
        repeat_move(o, a);
}

/* Another representative may have taken the move over meanwhile. */
static void on_move_sought(struct operation *o, const struct operation_answer *a)
{
    if (a->err)
        op_ask(o, on_guests_of_move, "guests.all", "env", o->subject);
    else
        op_env_move(o, a);
}

void op_recover_env_move(struct operation *o, const struct operation_answer *a)
{
    if (vi_has_field(op_read(&o->accepted), "abroad"))
        op_recover_recall(o, a);
    else
        op_ask(o, on_move_sought, "env.move.show", "id", o->work);
}
