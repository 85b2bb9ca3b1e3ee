/* Makes a host a member of a domain, before its peer runs. Root runs these functions; each prints
 * its result or its error, and returns the exit status. */
#ifndef PEER_SETUP_H
#define PEER_SETUP_H

#include <stdbool.h>

/* What `init` or `join` has found, for programs. */
struct setup_outcome {
    char domain[256], host[256];
    bool changed;
};

struct setup {
    struct setup_outcome *outcome; /* if it isn't NULL, it stands for what is printed on success */
    const char *state_dir;
    const char *run_dir;
    const char *user, *group; /* who owns the state folder */
    long cert_lifetime;       /* of the certificates that this host issues, in seconds */
};

/* host is this host's name; NULL: its host name. */

/* If the host is a member already, and of the same domain, then init and join say so and succeed: a
 * script may repeat them. */

/* Makes the domain's authority, and admits this host with it. */
int setup_init(const struct setup *s, const char *domain, const char *host);
/* Makes this host's keys, and lets the inviter that the token names admit it. anew: even if it has
 * an identity already, which is put aside. */
int setup_join(const struct setup *s, const char *token, const char *host, bool anew);

/* The authority's secret key, encrypted with a passphrase, goes to a file and comes from there. The
 * passphrase is the first line of passphrase_file; NULL: of standard input. */
int setup_export(const struct setup *s, const char *file, const char *passphrase_file);
int setup_import(const struct setup *s, const char *file, const char *passphrase_file,
                 const char *host);

/* This host's identity and what it knows, encrypted in the same way. */
int setup_backup(const struct setup *s, const char *file, const char *passphrase_file);
int setup_restore(const struct setup *s, const char *file, const char *passphrase_file);

/* The sentence of the latest failure, which has been printed. */
const char *setup_latest_error(void);

/* Has this state folder the identity of a member? */
bool setup_is_member(const char *state_dir);
/* Is it certain that it has none? Only root and the peer's user can see it. */
bool setup_is_no_member(const char *state_dir);
/* Does a supervisor run with this run folder? Only root can see it. */
bool setup_peer_runs(const char *run_dir);

#endif
