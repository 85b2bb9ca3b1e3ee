/* Checks public keys as sshd(8) reads them: [OPTIONS] TYPE BASE64 [COMMENT]. The base64 is a row of
 * fields, each with its length in front, and the first repeats the type (RFC 4253 §6.6). */
#include "peer/daemon/provision/input/input.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/bytes.h"

#define BLANKS        " \t"
#define KEY_BYTES     12288
#define RSA_BYTES_MIN 128
#define DAMAGED       "is cut short or damaged: copy the key again, as one line"

static const struct {
    const char *name;
    unsigned fields;
    size_t longest; /* bytes of its longest field; 0: any */
} types[] = {{"ssh-ed25519", 2, 32},
             {"ssh-rsa", 3, 0},
             {"ecdsa-sha2-nistp256", 3, 65},
             {"ecdsa-sha2-nistp384", 3, 97},
             {"ecdsa-sha2-nistp521", 3, 133},
             {"sk-ssh-ed25519@openssh.com", 3, 0},
             {"sk-ecdsa-sha2-nistp256@openssh.com", 4, 0}};

const char *ssh_key_next(const char **text, size_t *len)
{
    while (**text) {
        const char *line = *text + strspn(*text, BLANKS "\r");
        *len = strcspn(line, "\r\n");
        *text = line + *len + (line[*len] != '\0');
        if (*len && line[0] != '#')
            return line;
    }
    return NULL;
}

/* The first of the characters `ends` that isn't between double quotes, or the text's end. */
static char *unquoted(char *at, const char *ends)
{
    for (bool quoted = false; *at && (quoted || !strchr(ends, *at)); at++) {
        quoted ^= *at == '"';
        at += at[0] == '\\' && at[1] == '"';
    }
    return at;
}

static char *take_word(char **rest, const char *ends)
{
    char *word = *rest, *end = unquoted(word, ends);
    *rest = end + strspn(end, ends);
    *end = '\0';
    return word;
}

static bool are_options(char *text)
{
    static const char *const names[] = {
        "agent-forwarding", "cert-authority", "command",      "environment",
        "expiry-time",      "from",           "permitlisten", "permitopen",
        "port-forwarding",  "principals",     "pty",          "restrict",
        "touch-required",   "tunnel",         "user-rc",      "verify-required",
        "x11-forwarding"};
    bool known = true;

    while (known && *text) {
        char *value = take_word(&text, ",");
        const char *name = take_word(&value, "=");
        name += strncasecmp(name, "no-", 3) ? 0 : 3;
        known = false;
        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
            known |= !strcasecmp(name, names[i]) && (!*value || *value == '"');
    }
    return known;
}

/* Returns 0 unless they fill the key exactly. */
static unsigned count_fields(const uint8_t *key, size_t len, size_t *longest)
{
    unsigned n = 0;
    size_t at = 0;

    for (*longest = 0; at + 4 <= len; at += 4 + (size_t)get_be32(key + at), n++)
        if (get_be32(key + at) > *longest)
            *longest = get_be32(key + at);
    return at == len ? n : 0;
}

static const char *key_fault(const char *type, const char *base64, bool *certain)
{
    uint8_t key[KEY_BYTES];
    size_t len, longest, named = strlen(type);

    if (sodium_base642bin(key, sizeof key, base64, strlen(base64), NULL, &len, NULL,
                          sodium_base64_VARIANT_ORIGINAL) ||
        len < 4 + named)
        return DAMAGED;
    if (get_be32(key) != named || memcmp(key + 4, type, named) != 0)
        return "doesn't begin with the type of its key: copy the whole line again";

    unsigned fields = count_fields(key, len, &longest);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        if (strcmp(type, types[i].name) != 0)
            continue;
        if (fields != types[i].fields || (types[i].longest && longest != types[i].longest))
            return DAMAGED;
        return !strcmp(type, "ssh-rsa") && longest < RSA_BYTES_MIN
                   ? "has fewer than 1024 bits, which OpenSSH refuses: make a new key"
                   : NULL;
    }

    *certain = false;
    return strstr(type, "-cert-") ? "is a certificate, which opens no account: use the key itself"
                                  : "has a type that most images don't accept: use ssh-ed25519";
}

/* Every key begins with the length of its type's name, and so with three zeros. */
static bool begins_key(const char *text)
{
    return !strncmp(text, "AAAA", 4);
}

static const char *line_fault(char *rest, bool *certain)
{
    char *options = take_word(&rest, BLANKS);
    const char *type = begins_key(rest) ? options : take_word(&rest, BLANKS);
    const char *base64 = take_word(&rest, BLANKS);

    if (!begins_key(base64))
        return "is no public key: each line must be like `ssh-ed25519 AAAA…`";
    if (type != options && !are_options(options))
        return "has something before the key that is no option of sshd(8): remove it";

    for (char *save, *w = strtok_r(rest, BLANKS, &save); w; w = strtok_r(NULL, BLANKS, &save))
        if (begins_key(w) && strlen(w) > 64)
            return "has two keys: put each on a line of its own";
    return key_fault(type, base64, certain);
}

bool ssh_key_hash(const char *line, unsigned char hash[32])
{
    size_t type = strcspn(line, BLANKS "\"\r\n"), len;
    const char *base64 = line + type + strspn(line + type, BLANKS);
    uint8_t key[KEY_BYTES];

    return begins_key(base64) &&
           !sodium_base642bin(key, sizeof key, base64, strcspn(base64, BLANKS "\r\n"), NULL, &len,
                              NULL, sodium_base64_VARIANT_ORIGINAL) &&
           !crypto_hash_sha256(hash, key, len);
}

bool ssh_key_find(const char *line, size_t len, unsigned char hash[32])
{
    for (size_t at = 0; at < len; at += strcspn(line + at, BLANKS) + 1)
        if (ssh_key_hash(line + at, hash))
            return true;
    return false;
}

void ssh_keys_check(const char *text, const char *where, struct objections *f)
{
    const char *line;
    unsigned n = 0;
    size_t len;

    if (strstr(text, "PRIVATE KEY--") || strstr(text, "PRIVATE KEY --") ||
        strstr(text, "PuTTY-User-Key-File"))
        objections_refuse(f, "%s is a private key: use the public one, whose file ends with .pub",
                          where);
    else if (strstr(text, "BEGIN SSH2 PUBLIC KEY"))
        objections_refuse(
            f, "%s has a key in PuTTY's format: convert it with `ssh-keygen -i -f FILE`", where);

    while ((line = ssh_key_next(&text, &len))) {
        char *copy = strndup(line, len);
        bool certain = true;
        const char *fault = copy ? line_fault(copy, &certain) : "can't be checked: out of memory";
        n++;
        if (fault)
            objections_add(f, certain, "key %u of %s, `%.*s…`, %s", n, where,
                           len < 24 ? (int)len : 24, line, fault);
        free(copy);
    }
    if (n == 0)
        objections_refuse(f, "%s has no key: use OpenSSH public keys, one on each line", where);
}
