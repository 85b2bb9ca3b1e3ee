/* The changes of a guest's description, and how a description compares with a domain. Pure.
 * keeper_change() stores them. */
#ifndef PEER_KEEPER_CHANGE_H
#define PEER_KEEPER_CHANGE_H

#include "peer/common/keeper/record.h"
#include "peer/common/keeper/settings.h"

enum guest_change_kind {
    GUEST_DESCRIBE, /* description: replaces all of it */
    GUEST_RENAME,   /* name */
    GUEST_SET,      /* settings: all that were ever set */
    GUEST_WEIGH,    /* weight */
    GUEST_PLUG,     /* plug: there is no domain, or that has it already */

    /* plug: the domain is asked next. One of the other three follows. */
    GUEST_INTEND,
    GUEST_CONFIRM,
    GUEST_WITHDRAW, /* the domain has refused it */
    /* The domain may still do it. A disk that was to be detached outlives the guest from now on. */
    GUEST_GIVE_UP
};

struct guest_change {
    enum guest_change_kind kind;
    const struct hv_description *description;
    const char *name;
    struct guest_settings settings;
    uint32_t weight;
    struct guest_plug plug;
};

/* A disk that leaves the description is never removed with the guest. After an error nothing has
 * changed. VI_ENOTFOUND: it has no description. VI_EINVAL: the result isn't valid. VI_EFULL: it is
 * too large. VI_EAGAIN: another intent is open. */
int guest_apply(struct guest_record *g, const struct guest_change *c);

/* Would PLUG_EJECT change it? */
bool guest_has_disc(const struct hv_description *d);
bool guest_disk_is_disc(const struct hv_description *d, unsigned i);
/* Has the domain carried that out? */
bool guest_domain_shows(const struct hv_guest *domain, const struct guest_plug *plug);
/* Has the description the domain's interfaces and disks, as far as the list tells? */
bool guest_has_devices_of(const struct hv_description *d, const struct hv_guest *domain);
/* What the list shows of a guest, without environments. That isn't enough to start it. A disk that
 * Violin doesn't know counts as a shared one, since both stay where they are. */
void guest_outline(const struct hv_guest *domain, struct hv_description *out);

#endif
