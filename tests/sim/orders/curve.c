/* Stands in for X25519, which would take a third of a simulated week: hosts keep calling those that
 * are off. Two hosts agree on a secret exactly if they would with the real one. It hides nothing.
 */
#include <sodium.h>

#include "tests/sim/engine/tools.h"

#define KEY 32

/* It differs from the secret, so that a test fails if the two are mixed up. */
STAND_IN(int, crypto_scalarmult_base, unsigned char *pk, const unsigned char *secret)
{
    for (int i = 0; i < KEY; i++)
        pk[i] = (unsigned char)~secret[i];
    return 0;
}

STAND_IN(int, crypto_scalarmult, unsigned char *shared, const unsigned char *secret,
         const unsigned char *pk)
{
    for (int i = 0; i < KEY; i++)
        shared[i] = (unsigned char)(secret[i] + ~pk[i]);
    return 0;
}
