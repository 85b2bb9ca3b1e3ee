/* In a hosting domain: which guests are another domain's, and what their home may do with them. */
#ifndef PEER_FEDERATION_VISITORS_H
#define PEER_FEDERATION_VISITORS_H

#include "peer/daemon/federation/federation.h"

/* What a call must be about. All of it is the caller's domain's. */
enum visit_scope {
    VISIT_GUEST,
    VISIT_ENV,
    VISIT_RECALL,   /* a move that it has asked for */
    VISIT_HANDOVER, /* of a guest that is off, to the caller */
    VISIT_DISK,     /* of a guest that it has just removed */
    VISIT_JOB       /* no method, but a job's question about one guest or host (CALL_ENVMAKE) */
};

struct visit_rule {
    const char *method;
    enum visit_scope scope;
    unsigned access;     /* the rights that the caller needs in its own domain */
    const char *subject; /* the parameter that names it */
    const char *takes;   /* all parameters that are allowed */
    enum { VISIT_PLAIN, VISIT_NEEDS_QUOTA, VISIT_NOTES_DISKS } also;
};

/* NULL: another domain may not call it. */
const struct visit_rule *visit_rule_of(const char *method);
/* May that host call it at all? r may be NULL. Returns 0, CALL_LATER, or an error with why. */
int visit_judge(struct daemon *d, const struct vi_id *from, const struct visit_rule *r, char *why,
                size_t cap);

/* Is that host of another domain, which is the environment's home? False for NULL. */
bool visit_from_home(struct daemon *d, const struct vi_id *from, const struct env *e);
/* The environment of a guest that has come from another domain, or NULL. A guest that this domain's
 * operators have started in such an environment is none. */
const struct env *visitor_env(const struct daemon *d, const struct vi_id *guest);
/* Marks such a guest, since its next host couldn't tell it from a visitor. */
void visitor_describe(struct daemon *d, const struct vi_id *guest, struct hv_description *out);
/* The environment of the visitor that has this disk, or NULL. */
const struct env *visitor_disk_env(const struct daemon *d, const struct vi_id *disk);
/* For host/names.h. */
const char *visitor_home(const struct daemon *d, const struct vi_id *guest);
const char *visitor_disk_home(const struct daemon *d, const struct vi_id *disk);
/* The environment of a visitor, or of a guest in one of this domain's own. Otherwise NULL. */
const struct env *visitor_or_own_env(struct daemon *d, const struct vi_id *guest);
/* The environment whose grant limits the guest under this name, or NULL. Another domain's grant
 * limits only visitors, and no recovered ones until somebody chooses. */
const struct env *visitor_granted_env(struct daemon *d, const struct vi_id *guest,
                                      const char *name);

/* rights.c. Has that host the right `operate` in its domain, and for RPC_ENVS also `env`? 0,
 * VI_EAUTH, or CALL_LATER while that is being asked. */
int visit_may(struct daemon *d, const struct vi_id *from, unsigned access);
/* CALL_RIGHTS */
int visit_rights_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out);

#endif
