/* This host's identity, as files in the state folder:
 *   key             the host's Ed25519 and X25519 secret keys (mode 0600)
 *   cert            its certificate
 *   delegation      its right to admit hosts, if it has one
 *   authority.pub   the domain's public key
 *   authority       the domain's secret key. It is only where `violin init` ran, and may be moved
 *                   off line.
 *   authority.next, authority.old   while the domain's key is replaced:
 * peer/daemon/authority/issue.c seeds           `key@address` of other hosts, one per line
 *
 * Every file is replaced as a whole: write a new file, fsync, rename, fsync the folder. */
#ifndef PEER_IDENTITY_H
#define PEER_IDENTITY_H

#include "overlay/overlay.h"

#define IDENTITY_SEEDS 32

struct identity {
    struct vi_id id;
    uint8_t ed_pk[32], ed_sk[64], x_pk[32], x_sk[32];
    uint8_t authority[32]; /* the domain's public key */
    struct cert cert;
    /* What this host is called; cert.host is what it was called when it joined. */
    char name[CERT_NAME_MAX + 1];
    bool has_delegation;
    struct cert_delegation delegation;
};

/* Makes new keys in memory. */
void identity_generate(struct identity *me);

/* Reads only the keys in the folder, so that a host without a certificate can join again as the
 * same peer. Returns 0, VI_ENOTFOUND, or VI_EIO if the file is damaged. */
int identity_load_key(struct identity *me, const char *dir);

/* Reads what identity_save() wrote. VI_ENOTFOUND: this host is in no domain yet. After any other
 * error, why says which file is wrong, how, and what to do. */
int identity_load(struct identity *me, const char *dir, char *why, size_t cap);
/* Writes key, cert, delegation and authority.pub. The files get the folder's owner. */
int identity_save(const struct identity *me, const char *dir, char *why, size_t cap);
/* Is there an identity already? */
bool identity_exists(const char *dir);
/* Do the two halves of an Ed25519 secret key fit each other? */
bool identity_key_whole(const uint8_t secret[64]);
/* Notes that there is a backup of this key of the authority. A failure only leaves a warning on. */
void identity_authority_saved(const char *dir, const uint8_t secret[64]);
enum identity_authority {
    AUTHORITY_ELSEWHERE,
    AUTHORITY_SAVED,
    AUTHORITY_UNSAVED,
    AUTHORITY_DAMAGED
};
enum identity_authority identity_authority(const char *dir);
/* Says in why what is wrong with that file, and how to get a new certificate. Returns VI_EINVAL. */
int identity_bad_cert(const char *dir, const char *name, const char *what, char *why, size_t cap);

/* Replaces one file of the state folder as a whole and durably, with mode 0600 and the folder's
 * owner. */
int identity_write_file(const char *dir, const char *name, const void *data, size_t len, char *why,
                        size_t cap);
/* Reads a file of the state folder. VI_ENOTFOUND: there is none. VI_EFULL: it is longer than
 * cap. */
int identity_read_file(const char *dir, const char *name, void *data, size_t cap, size_t *len);

/* Reads the seeds file and returns how many seeds it has, at most IDENTITY_SEEDS. Invalid lines are
 * skipped. */
unsigned identity_seeds(const char *dir, struct seed *seeds, unsigned max);
/* Puts these seeds before those that the file has. If there are too many, the last ones go. Returns
 * 0, or VI_EIO with why. */
int identity_add_seeds(const char *dir, const struct seed *seeds, unsigned n, char *why,
                       size_t cap);

/* Is `ed` the key from which that peer has its id? */
bool identity_is_key_of(const uint8_t ed[CERT_KEY], const struct vi_id *peer);

#endif
