/* Tells the memory and the weight that an operator gave a domain from those that Violin has set.
 * Pure.
 *
 * Xen knows only the present values. So Violin notes each value before it sets it, and any other
 * value that turns up is the operator's. */
#ifndef XEN_LIBXL_GUEST_OWN_H
#define XEN_LIBXL_GUEST_OWN_H

#include <stdbool.h>
#include <stdint.h>

struct own_value {
    uint64_t own;
    /* What the domain has. They differ while Violin changes it, since the agent may die then. */
    uint64_t had, gets;
};

struct guest_own {
    struct own_value kb, weight;
};

/* Takes the present value, which may be up to `slack` less than was set. True: *v has changed. */
bool own_value_seen(struct own_value *v, uint64_t present, uint64_t slack);
/* Replaces *v by the note that a new domain has brought along, if only that one has the present
 * value. Returns whether it has done so. */
bool own_value_inherit(struct own_value *v, const struct own_value *brought, uint64_t present,
                       uint64_t slack);

#define GUEST_OWN_TEXT 96
void guest_own_format(const struct guest_own *o, char out[GUEST_OWN_TEXT]);
/* False: *o is all zeros. text may be NULL. */
bool guest_own_parse(struct guest_own *o, const char *text);

#endif
