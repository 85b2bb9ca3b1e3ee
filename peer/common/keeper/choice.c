/* See choice.h. */
#include "peer/common/keeper/choice.h"

#include <sodium.h>
#include <string.h>

#include "peer/base/assert.h"
#include "peer/base/codec.h"

/* clang-format off */
const struct codec guest_choice_codec = CODEC(guest_choice, CODEC_UNBOUNDED,
    F_UINT(guest_choice, kind, CHOICE_WITHOUT),
    F_BIN(guest_choice, guest, n));
/* clang-format on */

bool choice_is_valid(const struct guest_choice *c)
{
    return (c->kind == CHOICE_ALL) == (c->n == 0);
}

const char *choice_word(enum choice_kind kind)
{
    static const char *const words[] = {[CHOICE_ONLY] = "only", [CHOICE_WITHOUT] = "without"};

    return words[kind];
}

/* ---- one guest ---- */

static void make_tag(uint8_t out[CHOICE_TAG], const void *bytes, size_t len)
{
    struct vi_id hash;

    vi_id_hash(&hash, "violin chosen guest", bytes, len, "", 0);
    memcpy(out, hash.b, CHOICE_TAG);
    out[0] |= 1; /* so it is never zero */
}

struct chosen_guest chosen_guest_of(const struct vi_id *uuid, const char *name)
{
    struct chosen_guest g = {.uuid = {0}};

    if (uuid)
        make_tag(g.uuid, uuid->b, sizeof uuid->b);
    if (name)
        make_tag(g.name, name, strlen(name));
    return g;
}

bool chosen_has_uuid(const struct chosen_guest *g, const struct vi_id *uuid)
{
    const struct chosen_guest its = chosen_guest_of(uuid, NULL);

    return uuid && !memcmp(g->uuid, its.uuid, CHOICE_TAG);
}

bool chosen_has_name(const struct chosen_guest *g, const char *name)
{
    const struct chosen_guest its = chosen_guest_of(NULL, name);

    return name && !memcmp(g->name, its.name, CHOICE_TAG);
}

const char *chosen_token(const struct chosen_guest *g, char out[CHOICE_TOKEN])
{
    out[0] = '#';
    sodium_bin2hex(out + 1, CHOICE_TOKEN - 1, (const uint8_t *)g, sizeof *g);
    return out;
}

bool chosen_token_read(struct chosen_guest *out, const char *text)
{
    return text[0] == '#' && strlen(text) == CHOICE_TOKEN - 1 &&
           !sodium_hex2bin((uint8_t *)out, sizeof *out, text + 1, CHOICE_TOKEN - 2, NULL, NULL,
                           NULL);
}

/* ---- a choice ---- */

int choice_find(const struct guest_choice *c, const struct vi_id *uuid, const char *name)
{
    if (!c->n)
        return -1;

    const struct chosen_guest g = chosen_guest_of(uuid, name);
    for (unsigned i = 0; uuid && i < c->n; i++)
        if (!memcmp(c->guest[i].uuid, g.uuid, CHOICE_TAG))
            return (int)i;
    for (unsigned i = 0; name && i < c->n; i++)
        if (!memcmp(c->guest[i].name, g.name, CHOICE_TAG))
            return (int)i;
    return -1;
}

bool choice_covers(const struct guest_choice *c, const struct vi_id *uuid, const char *name)
{
    return (choice_find(c, uuid, name) >= 0) == (c->kind == CHOICE_ONLY);
}

bool choice_is_like(const struct guest_choice *a, const struct guest_choice *b)
{
    if (a->kind != b->kind || a->n != b->n)
        return false;

    for (unsigned i = 0; i < a->n; i++)
        if (memcmp(a->guest[i].uuid, b->guest[i].uuid, CHOICE_TAG) != 0)
            return false;
    return true;
}

bool choice_equal(const struct guest_choice *a, const struct guest_choice *b)
{
    return choice_is_like(a, b) && !memcmp(a->guest, b->guest, a->n * sizeof a->guest[0]);
}

void choice_add(struct guest_choice *c, struct chosen_guest g)
{
    unsigned at = 0;

    while (at < c->n && memcmp(&c->guest[at], &g, sizeof g) < 0)
        at++;
    if (at < c->n && !memcmp(&c->guest[at], &g, sizeof g))
        return;

    VI_ASSERT(c->n < CHOICE_GUESTS);
    memmove(c->guest + at + 1, c->guest + at, (c->n++ - at) * sizeof g);
    c->guest[at] = g;
}

void choice_update(struct guest_choice *c, unsigned place, const struct vi_id *uuid,
                   const char *name)
{
    VI_ASSERT(place < c->n);
    memmove(c->guest + place, c->guest + place + 1, (--c->n - place) * sizeof c->guest[0]);
    c->guest[c->n] = chosen_guest_of(NULL, NULL);
    choice_add(c, chosen_guest_of(uuid, name));
}
