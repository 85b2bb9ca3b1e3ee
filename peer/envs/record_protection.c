/* Encodes and decodes whether an environment is protected: see record.h. The body is
 *
 *   [1, env, version, certificate, witnesses, disks]
 *
 * with 0 witnesses if it isn't. No other record's array has this length. */
#include "peer/envs/record.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/envs/record_internal.h"

#define FIELDS 6

bool env_witnesses_valid(uint64_t n)
{
    return n == ENV_WITNESSES || n == ENV_WITNESSES_MAX;
}

void env_protection_key(struct vi_id *out, const struct vi_id *env)
{
    vi_id_hash(out, "violin protection of an environment", env->b, sizeof env->b, NULL, 0);
}

int env_protection_encode(const struct env_protection_record *p, const uint8_t sk[64], uint8_t *out,
                          size_t cap)
{
    struct vi_writer w;
    vi_writer_init(&w, out, cap);
    vi_write_array(&w, FIELDS);
    vi_write_uint(&w, 1);
    vi_write_id(&w, &p->env);
    vi_write_uint(&w, p->version);
    vi_write_bin(&w, p->cert, p->cert_len);
    vi_write_uint(&w, p->is.on ? p->is.witnesses : 0);
    vi_write_bool(&w, p->is.disks);
    return env_sign_body(&w, sk);
}

int env_protection_decode(struct env_protection_record *p, const uint8_t *data, size_t len)
{
    struct vi_reader r;
    const uint8_t *cert;
    size_t n;
    int err = env_read_body(&r, data, len, FIELDS);
    memset(p, 0, sizeof *p);
    if (err)
        return err;
    vi_read_id(&r, &p->env);
    p->version = vi_read_uint(&r, UINT64_MAX);
    cert = vi_read_bin(&r, sizeof p->cert, &n);
    p->is.witnesses = (unsigned)vi_read_uint(&r, ENV_WITNESSES_MAX);
    p->is.on = p->is.witnesses != 0;
    p->is.disks = vi_read_bool(&r);
    if (vi_read_end(&r) || (p->is.on ? !env_witnesses_valid(p->is.witnesses) : p->is.disks))
        return VI_EPROTO;
    memcpy(p->cert, cert, n);
    p->cert_len = (unsigned)n;
    return 0;
}
