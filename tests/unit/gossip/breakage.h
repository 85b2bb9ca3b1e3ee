/* Shows that each statement about a core's state can fail: one field of a whole core is set to
 * something wrong, and the core's ..._broken() must say exactly which statement that breaks. */
#ifndef TESTS_UNIT_BREAKAGE_H
#define TESTS_UNIT_BREAKAGE_H

#include <sodium.h>
#include <string.h>

#include "tests/unit/unit.h"

/* Replaces libsodium's, so that hash tables have the same key in each run. With a random key, a
 * changed id now and then hashes like the right one, and is still found. */
void crypto_shorthash_keygen(unsigned char key[crypto_shorthash_KEYBYTES])
{
    memset(key, 0, crypto_shorthash_KEYBYTES);
}

struct breakage {
    const char *says;
    void *field;
    size_t size;
    uint64_t value;
};
/* A field of an integer type, and what it is set to. */
#define SET(field, value) &(field), sizeof(field), (uint64_t)(value)

static inline void break_each(const struct breakage *b, size_t n, const char *(*broken)(void))
{
    for (size_t k = 0; k < n; k++) {
        uint64_t was = 0;
        const char *says;

        assert_null(broken());
        assert_in_range(b[k].size, 1, sizeof was);
        memcpy(&was, b[k].field, b[k].size);
        memcpy(b[k].field, &b[k].value,
               b[k].size); /* little-endian, as all that Xen runs on here */
        says = broken();
        memcpy(b[k].field, &was, b[k].size);
        if (!says || strcmp(says, b[k].says) != 0)
            fail_msg("breakage %zu: \"%s\" instead of \"%s\"", k, says ? says : "all is well",
                     b[k].says);
    }
    assert_null(broken());
}

#endif
