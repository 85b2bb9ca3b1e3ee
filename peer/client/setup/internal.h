/* What the files of setup/ share. */
#ifndef PEER_SETUP_INTERNAL_H
#define PEER_SETUP_INTERNAL_H

#include "overlay/overlay.h"
#include "peer/client/setup/setup.h"

/* Prints an error, and returns exit status 1. */
int setup_fail(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* For a host that is in a domain already. If that is the one asked for, says so and returns 0;
 * otherwise says how to leave it, and returns 1. host: the name asked for, or NULL. authority: NULL
 * if any will do. */
int setup_again(const struct setup *s, const char *domain, const char *host,
                const uint8_t authority[CERT_KEY]);
/* Says what to do next: the peer may run already. */
void setup_say_next(const struct setup *s);

/* The functions below return 0, or an error with a sentence in why. */

/* Makes the state folder if it is missing, closes it to others, and gives it to the peer's user. */
int setup_folder(const struct setup *s, char *why, size_t cap);
/* The name that was given, or the system's up to its first dot. */
int setup_host_name(char out[CERT_NAME_MAX + 1], const char *given, char *why, size_t cap);
/* Makes this host a member of the domain whose authority's secret key is given, delegates all
 * capabilities to it, and stores its identity and the key. */
int setup_found(const struct setup *s, const char *domain, const char *host,
                const uint8_t authority_sk[64], char *why, size_t cap);

/* authority_file.c: those that return an int return 0, or an error with its message printed. */
/* Reads a passphrase from the first line of the file; NULL: of standard input. is_new: it must be
 * long enough, and a person at a terminal types it again. */
int setup_passphrase(const char *path, bool is_new, char *out, size_t cap);
/* Takes away what Windows' editors add to a file with one line: a byte-order mark and a carriage
 * return. False: there was nothing. */
bool setup_make_plain(char *line);
/* Writes a file that must not exist yet. */
int setup_write_new(const char *path, const uint8_t *data, size_t len);

/* former.c */
/* Moves the files of this host's identity, and its store, into a new folder `former-TIME`. */
int setup_put_aside(const struct setup *s, char *why, size_t cap);
/* Fills in s->outcome. False: there is none, so a person reads the result. */
bool setup_tell_program(const struct setup *s, const struct cert *me, bool changed);

#endif
