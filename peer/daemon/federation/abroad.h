/* At home: the hosts of other domains that may have guests of this domain's environments. They are
 * stored, so that neither a restart nor a long silence makes them count as empty.
 *
 * remote_ask_abroad() asks them for their guests. Here, `e` may be NULL for any environment. */
#ifndef PEER_FEDERATION_ABROAD_H
#define PEER_FEDERATION_ABROAD_H

#include "peer/daemon/federation/federation.h"

struct abroad_host {
    struct vi_id id;
    char domain[CERT_NAME_MAX + 1];
    bool absent;   /* it hasn't repeated its presence */
    bool given_up; /* by `violin env deny` or `unfederate` */
};

/* Is this domain the environment's home? False for NULL. */
bool abroad_is_ours(const struct daemon *d, const struct env *e);
/* *pos begins at 0. False: there is no further one. */
bool abroad_next(struct daemon *d, const struct env *e, unsigned *pos, struct abroad_host *out);
bool abroad_has_host(struct daemon *d, const struct env *e, const struct vi_id *host);
/* Finds one by HOST.DOMAIN, or by its whole id. */
bool abroad_by_name(struct daemon *d, const char *name, struct vi_id *id);
/* An absent host has answered that it takes part in none of this domain's environments. */
void abroad_forget(struct daemon *d, const struct vi_id *host);
/* The operator says that e's guests in this denied domain are lost. Its hosts count again only if
 * they repeat their presence. */
int abroad_lose(struct daemon *d, struct env *e, const char *domain, char *why, size_t cap);

/* The host that represents another domain. False: none is known. */
bool abroad_representative(struct daemon *d, const char *domain, struct vi_id *id);
/* Is the domain trusted, and may the environment be there? */
bool abroad_may_be_in(struct daemon *d, const struct env *e, const struct federation_domain *f);
/* Is such a domain silent, so that it may have hosts which aren't known here? Then why names it.
 * e isn't NULL. */
bool abroad_say_silent(struct daemon *d, const struct env *e, char *why, size_t cap);

#endif
