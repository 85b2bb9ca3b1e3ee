/* What is true or false of a guest, and goes wherever its description goes. Each fact that holds is
 * a line among the options, which hypervisors ignore. Pure. */
#ifndef PEER_KEEPER_FACTS_H
#define PEER_KEEPER_FACTS_H

#include "xen/hypervisor.h"

enum guest_fact {
    FACT_PENDING,    /* an edit waits for its next start: see edited.h */
    FACT_FELL_BACK,  /* its latest start was from guest_fallback() */
    FACT_AUTHORED,   /* an operator has written its description, so no file of `xl` knows better */
    FACT_RELEASED,   /* it was given back to `xl`: see standalone.h */
    FACT_CRASH_ENDS, /* its operator has chosen `destroy` for a crash, which is also the default */
    FACT_CLUSTER,    /* it is the head or a node of a cluster, which its template doesn't say */
    FACT_PREPARED,   /* it is a head whose seed lets it keep its connections to saved nodes */
    FACT_KEYED,      /* its cluster's head and nodes authenticate their messages with a key */
    FACT_SINGLE      /* `violin guest create` has made it */
};

bool guest_has_fact(const char *options, enum guest_fact fact);
/* False: there is no space for it. */
bool guest_add_fact(char options[HV_OPTIONS_MAX], enum guest_fact fact);
void guest_drop_fact(char options[HV_OPTIONS_MAX], enum guest_fact fact);
/* The whole line, with its newline. */
const char *guest_fact_line(enum guest_fact fact);

#endif
