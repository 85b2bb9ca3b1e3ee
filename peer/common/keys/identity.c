/* Reads and writes this host's identity in the state folder. See identity.h. */
#include "peer/common/keys/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"

static const char key_magic[8] = "violin1";

struct key_file {
    char magic[8];
    uint8_t ed_sk[64], x_sk[32];
};

static int complain(char *why, size_t cap, const char *dir, const char *name, const char *what)
{
    return vi_fail(VI_EIO, why, cap, "%s/%s: %s", dir, name, what);
}

int identity_write_file(const char *dir, const char *name, const void *data, size_t len, char *why,
                        size_t cap)
{
    int folder = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), err = 0;
    if (folder < 0 || file_replace_at(folder, name, data, len, FILE_DURABLE | FILE_FOLDERS_OWNER))
        err = complain(why, cap, dir, name, strerror(errno));
    file_close(folder);
    return err;
}

int identity_read_file(const char *dir, const char *name, void *data, size_t cap, size_t *len)
{
    uint8_t extra;
    int fd = open(PATH_OF("%s/%s", dir, name), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? VI_ENOTFOUND : VI_EIO;

    size_t have = file_read(fd, data, cap);
    ssize_t n = read(fd, &extra, 1); /* tells the end from an error, and from a longer file */
    close(fd);
    if (n > 0 && have == cap)
        return VI_EFULL;
    *len = have;
    return n ? VI_EIO : 0;
}

/* Returns 0, or errno of access(). */
static int lacks(const char *dir, const char *name, int mode)
{
    return access(PATH_OF("%s/%s", dir, name), mode) == 0 ? 0 : errno;
}

bool identity_exists(const char *dir)
{
    return !lacks(dir, "cert", F_OK);
}

int identity_bad_cert(const char *dir, const char *name, const char *what, char *why, size_t cap)
{
    return vi_fail(VI_EINVAL, why, cap,
                   "%s/%s: %s; remove `cert` from that folder and use %s, which keeps the keys",
                   dir, name, what,
                   lacks(dir, "authority", F_OK)
                       ? "`violin join TOKEN`"
                       : "`violin init --domain NAME` with the domain's name");
}

/* A file that was copied back as root isn't damaged. */
static int check_rights(const char *dir, char *why, size_t cap)
{
    static const char *const names[] = {"", "key", "cert", "authority.pub", "delegation"};
    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        if (lacks(dir, names[i], i ? R_OK : R_OK | X_OK) == EACCES)
            return complain(why, cap, dir, names[i],
                            "Permission denied; it must belong to the peer's user, and only that "
                            "user and root can read it");
    return 0;
}

static void derive(struct identity *me)
{
    crypto_sign_ed25519_sk_to_pk(me->ed_pk, me->ed_sk);
    crypto_scalarmult_base(me->x_pk, me->x_sk);
    cert_peer_id(&me->id, me->ed_pk);
}

void identity_generate(struct identity *me)
{
    memset(me, 0, sizeof *me);
    crypto_sign_keypair(me->ed_pk, me->ed_sk);
    randombytes_buf(me->x_sk, sizeof me->x_sk);
    derive(me);
}

int identity_save(const struct identity *me, const char *dir, char *why, size_t cap)
{
    struct key_file k;
    uint8_t buf[CERT_MAX];
    size_t len;
    int err;
    memcpy(k.magic, key_magic, sizeof k.magic);
    memcpy(k.ed_sk, me->ed_sk, sizeof k.ed_sk);
    memcpy(k.x_sk, me->x_sk, sizeof k.x_sk);
    err = identity_write_file(dir, "key", &k, sizeof k, why, cap);
    sodium_memzero(&k, sizeof k);
    if (!err)
        err = identity_write_file(dir, "authority.pub", me->authority, 32, why, cap);
    if (!err && me->has_delegation) {
        err = cert_delegation_encode(&me->delegation, buf, sizeof buf, &len);
        if (!err)
            err = identity_write_file(dir, "delegation", buf, len, why, cap);
    }
    if (!err)
        err = cert_encode(&me->cert, buf, sizeof buf, &len);
    /* write the certificate last, because the identity exists as soon as it does */
    if (!err)
        err = identity_write_file(dir, "cert", buf, len, why, cap);
    return err;
}

static int load_cert(struct identity *me, const char *dir, char *why, size_t cap)
{
    uint8_t buf[CERT_MAX];
    size_t len;
    int err = identity_read_file(dir, "authority.pub", me->authority, 32, &len);
    if (err || len != 32)
        return identity_bad_cert(dir, "authority.pub", "can't be read or is damaged", why, cap);
    err = identity_read_file(dir, "cert", buf, sizeof buf, &len);
    if (!err)
        err = cert_decode(&me->cert, buf, len);
    if (err || memcmp(me->cert.ed, me->ed_pk, 32) || memcmp(me->cert.x, me->x_pk, 32))
        return identity_bad_cert(dir, "cert", "is damaged or belongs to another key", why, cap);
    err = identity_read_file(dir, "delegation", buf, sizeof buf, &len);
    if (err ? err != VI_ENOTFOUND : cert_delegation_decode(&me->delegation, buf, len) != 0)
        return complain(why, cap, dir, "delegation", "can't be read or is damaged; remove it");
    me->has_delegation = !err;
    return 0;
}

bool identity_key_whole(const uint8_t secret[64])
{
    uint8_t pk[CERT_KEY], again[64];
    bool whole;
    crypto_sign_seed_keypair(pk, again, secret);
    whole = sodium_memcmp(again, secret, sizeof again) == 0;
    sodium_memzero(again, sizeof again);
    return whole;
}

void identity_authority_saved(const char *dir, const uint8_t secret[64])
{
    uint8_t pk[CERT_KEY];
    char why[300];
    crypto_sign_ed25519_sk_to_pk(pk, secret);
    (void)identity_write_file(dir, "authority.saved", pk, sizeof pk, why, sizeof why);
}

enum identity_authority identity_authority(const char *dir)
{
    uint8_t secret[64] = {0}, pk[CERT_KEY], saved[CERT_KEY];
    size_t len;
    int err = identity_read_file(dir, "authority", secret, sizeof secret, &len);
    bool whole = !err && len == sizeof secret && identity_key_whole(secret);
    crypto_sign_ed25519_sk_to_pk(pk, secret);
    sodium_memzero(secret, sizeof secret);
    if (!whole)
        return err == VI_ENOTFOUND ? AUTHORITY_ELSEWHERE : AUTHORITY_DAMAGED;

    err = identity_read_file(dir, "authority.saved", saved, sizeof saved, &len);
    return !err && len == sizeof saved && !memcmp(saved, pk, len) ? AUTHORITY_SAVED
                                                                  : AUTHORITY_UNSAVED;
}

int identity_load_key(struct identity *me, const char *dir)
{
    struct key_file k;
    size_t len;
    int err = identity_read_file(dir, "key", &k, sizeof k, &len);
    memset(me, 0, sizeof *me);
    if (err == VI_ENOTFOUND)
        return err;
    if (err || len != sizeof k || memcmp(k.magic, key_magic, sizeof k.magic) ||
        !identity_key_whole(k.ed_sk))
        return VI_EIO;
    memcpy(me->ed_sk, k.ed_sk, sizeof k.ed_sk);
    memcpy(me->x_sk, k.x_sk, sizeof k.x_sk);
    sodium_memzero(&k, sizeof k);
    derive(me);
    return 0;
}

int identity_load(struct identity *me, const char *dir, char *why, size_t cap)
{
    int err;
    memset(me, 0, sizeof *me);
    if (check_rights(dir, why, cap))
        return VI_EIO;
    if (!identity_exists(dir))
        return vi_fail(
            VI_ENOTFOUND, why, cap,
            "%s: this host is in no domain yet; run `violin init --domain NAME` on the first "
            "host, `violin join TOKEN` on every other",
            dir);
    err = identity_load_key(me, dir);
    if (err)
        return complain(why, cap, dir, "key",
                        "can't be read or is damaged; move its folder away and use `violin "
                        "restore`, or without a backup use `violin join --new TOKEN`");
    err = load_cert(me, dir, why, cap);
    memcpy(me->name, me->cert.host, sizeof me->name);
    return err;
}

unsigned identity_seeds(const char *dir, struct seed *seeds, unsigned max)
{
    char text[IDENTITY_SEEDS * SEED_TEXT + 1], *line, *save = NULL;
    size_t len;
    unsigned n = 0;
    if (identity_read_file(dir, "seeds", text, sizeof text - 1, &len))
        return 0;
    text[len] = 0;
    for (line = strtok_r(text, "\n", &save); line && n < max; line = strtok_r(NULL, "\n", &save))
        if (seed_parse(&seeds[n], line) == 0)
            n++;
    return n;
}

/* Appends the seed's line to text unless it is there, or the file would have too many. */
static void add_line(char *text, unsigned *lines, const struct seed *s)
{
    char line[SEED_TEXT + 1];
    if (*lines == IDENTITY_SEEDS || seed_format(s, line))
        return;
    strcat(line, "\n");
    if (strstr(text, line))
        return;
    strcat(text, line);
    ++*lines;
}

int identity_add_seeds(const char *dir, const struct seed *seeds, unsigned n, char *why, size_t cap)
{
    char text[IDENTITY_SEEDS * SEED_TEXT + 1] = "";
    struct seed had[IDENTITY_SEEDS];
    unsigned lines = 0, n_had = identity_seeds(dir, had, IDENTITY_SEEDS);
    for (unsigned i = 0; i < n; i++)
        add_line(text, &lines, &seeds[i]);
    for (unsigned i = 0; i < n_had; i++)
        add_line(text, &lines, &had[i]);
    return identity_write_file(dir, "seeds", text, strlen(text), why, cap);
}

bool identity_is_key_of(const uint8_t ed[CERT_KEY], const struct vi_id *peer)
{
    struct vi_id its;
    cert_peer_id(&its, ed);
    return vi_id_equal(&its, peer);
}
