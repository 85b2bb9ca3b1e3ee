/* Stands in for X25519, which would take a third of a simulated week: hosts keep calling those that
 * are off. Two hosts agree on a secret exactly if they would with the real one. It hides nothing.
 */

#define KEY 32

int __wrap_crypto_scalarmult_base(unsigned char *public, const unsigned char *secret);
int __wrap_crypto_scalarmult(unsigned char *shared, const unsigned char *secret,
                             const unsigned char *public);

/* It differs from the secret, so that a test fails if the two are mixed up. */
int __wrap_crypto_scalarmult_base(unsigned char *public, const unsigned char *secret)
{
    for (int i = 0; i < KEY; i++)
    public[i] = (unsigned char)~secret[i];
    return 0;
}

int __wrap_crypto_scalarmult(unsigned char *shared, const unsigned char *secret,
                             const unsigned char *public)
{
    for (int i = 0; i < KEY; i++)
        shared[i] = (unsigned char)(secret[i] + ~public[i]);
    return 0;
}
