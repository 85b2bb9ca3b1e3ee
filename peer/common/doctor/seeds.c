/* See seeds.h. Violin has written the seed, so its spelling is known. */
#include "peer/common/doctor/seeds.h"

#include <stdio.h>
#include <string.h>

#define WORD 64

static const char *text_of(const struct fat_contents *seed, const char *name)
{
    for (unsigned i = 0; i < seed->n; i++)
        if (!strcmp(seed->file[i].name, name))
            return seed->file[i].text;
    return "";
}

/* The beginning of a JSON string, up to a slash. "": there is no such key. */
static const char *value_of(const char *text, const char *key, char out[WORD])
{
    snprintf(out, WORD, "\"%s\": \"", key);
    const char *at = strstr(text, out);

    at = at ? at + strlen(out) : "";
    snprintf(out, WORD, "%.*s", (int)strcspn(at, "\"/"), at);
    return out;
}

/* A node's list has the node itself. */
static bool has_false_names(const struct fat_contents *seed)
{
    const char *names = strstr(text_of(seed, "vendor-data"), "\nNAMES='");
    char address[WORD], name[WORD], line[2 * WORD + 2];

    snprintf(line, sizeof line, "%s %s\n",
             value_of(text_of(seed, "network-config"), "address", address),
             value_of(text_of(seed, "meta-data"), "local-hostname", name));
    return names && !strstr(names, line);
}

unsigned doctor_judge_seed(const struct fat_contents *seed, const struct seed_owner *guest)
{
    const char *meta = text_of(seed, "meta-data");
    unsigned faults = 0;
    if (!strstr(meta, guest->uuid))
        return 0; /* the disk of another guest is attached to it */

    if (!strstr(text_of(seed, "network-config"), guest->mac))
        faults |= 1U << SEED_OTHER_MAC;
    if (strstr(meta, "\"violin-originals\"")) /* a clone with the boothook */
        return faults;

    if (has_false_names(seed))
        faults |= 1U << SEED_FALSE_NAMES;
    if (!guest->has_own_disk && !strcmp(text_of(seed, "user-data"), "#cloud-config\n{}\n"))
        faults |= 1U << SEED_SETS_UP_AGAIN;
    return faults;
}

void doctor_seed_note(enum seed_fault fault, const char *guests, char out[SEED_NOTE])
{
    static const char *const texts[SEED_FAULTS] = {
        [SEED_FALSE_NAMES] =
            "The seed has put false names like NAME-1 into /etc/hosts. Delete them there and in "
            "/etc/cloud/templates/hosts.*.tmpl, also in clones",
        [SEED_OTHER_MAC] =
            "The seed configures another MAC address than the first interface has. Change the "
            "network's configuration inside, or restore the address with `violin guest edit "
            "--ignore-seed`",
        [SEED_SETS_UP_AGAIN] =
            "If this guest is a clone, cloud-init has set it up again, which "
            "may let removed keys in. "
            "Check authorized_keys, /etc/sudoers.d and passwords, and renew /etc/machine-id"};

    snprintf(out, SEED_NOTE, "%.400s: %s. Violin can't see whether you have done that.", guests,
             texts[fault]);
}
