/* Invitations that this host has given out, and the admission of hosts that join with one.
 *
 * Only the host that made an invitation counts its uses. Each use is on the disk before the
 * certificate is sent. A host that asks again, because the answer was lost, gets the same
 * certificate, and that counts as no further use. */
#ifndef PEER_INVITES_H
#define PEER_INVITES_H

#include "overlay/overlay.h"
#include "peer/base/store.h"
#include "peer/common/keys/keys.h"

#define INVITES_MAX     64 /* open invitations */
#define INVITE_USES_MAX 1000
#define ADMITTED_KEPT   64 /* latest certificates, for hosts that ask again */

/* How the rights of an invited host differ from the usual ones. */
enum { INVITE_OPERATE = 1, INVITE_NO_ENV = 2 };

struct invites;

/* Reads the open invitations from the store. store and me stay the caller's, and must outlive the
 * result. Returns NULL if there is no memory. */
struct invites *invites_new(struct store *store, const struct identity *me);
void invites_free(struct invites *v);
/* life: how long the certificates are valid; a year if this isn't called. refused: returns true,
 * with a sentence in why, for a host that may not join. */
void invites_rules(struct invites *v, vi_time life,
                   bool (*refused)(void *arg, const uint8_t ed[CERT_KEY], const char *host,
                                   char *why, size_t cap),
                   void *arg);

/* Is called, with the arg of invites_rules(), for a host whose invitation gives `operate`. */
void invites_on_rights(struct invites *v, void (*admitted)(void *arg, const struct cert *c));

/* Makes an invitation and writes it to the store. token is the text for `violin join`; address is
 * where the new host reaches this one. Returns 0, or VI_EAUTH (this host may not admit others),
 * VI_EFULL or VI_EIO with a sentence in why, or VI_EINVAL. */
int invites_make(struct invites *v, struct vi_rng *rng, vi_time wall, unsigned uses, vi_time ttl,
                 unsigned rights, const char *address, char token[TOKEN_TEXT], vi_time *expires,
                 char *why, size_t cap);

/* The secret of a token, as mesh_config.lookup_psk; arg is the struct invites. */
bool invites_secret(void *arg, const struct vi_id *token, uint8_t psk[32]);

/* Answers a host that wants to join. out gets the encoded answer, with a certificate or the reason
 * for refusing. admitted gets the host's name if it was admitted just now, else "". Returns the
 * answer's length; 0: there is no answer. */
size_t invites_admit(struct invites *v, vi_time wall, const struct vi_id *token,
                     const uint8_t x[32], const uint8_t *request, size_t len, uint8_t out[JOIN_MAX],
                     char admitted[CERT_NAME_MAX + 1]);

#endif
