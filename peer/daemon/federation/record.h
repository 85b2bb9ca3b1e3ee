/* The records that domains exchange, and that hosts exchange about other domains: how they are
 * encoded, signed and checked. Pure.
 *
 *   card       A domain's name, its authority and where to reach it, as one line of text. Operators
 *              exchange it. It is no secret, but must come from the right person.
 *   trust      "We trust that domain's authority, and take so many of its guests." Signed by a host
 *              that may `federate`, in the domain's own gossip. Nothing passes between two domains
 *              before both have said it.
 *   turns      "That version of our trust includes equal turns for the other domain's jobs." Signed
 *              and spread like it. A host refuses a trust record with a field that it doesn't
 *              know, and must not lose the trust for a term that only representatives need.
 *   summary    How a domain is. Its representative tells the other representatives.
 *   view       What our representative knows of another domain: its summary and where to reach it.
 *              In the domain's own gossip.
 *   presence   "I take part in these environments, and this is my address." From each host whose
 *              environments may span domains, in both gossips. It has as many pages as they need.
 *   statement  Another domain's revocation or rollover (peer/common/keys/statements.h), in both
 * gossips.
 *
 * On the wire, a record is a msgpack array and then the Ed25519 signature of a label and the array,
 * 64 bytes. A statement has its own signature instead. decode_signed() returns 0, VI_EPROTO or
 * VI_EVERSION. It doesn't check signatures: that is federation_verify()'s task. */
#ifndef PEER_FEDERATION_H
#define PEER_FEDERATION_H

#include "overlay/overlay.h"
#include "peer/base/signed.h"
#include "peer/daemon/envs/record.h"

/* Kinds of records in the gossips. */
#define FEDERATION_RECORD_TRUST     32
#define FEDERATION_RECORD_SUMMARY   33
#define FEDERATION_RECORD_VIEW      34
#define FEDERATION_RECORD_PRESENCE  35
#define FEDERATION_RECORD_STATEMENT 36
#define FEDERATION_RECORD_TURNS     37

#define FEDERATION_RECORD_MAX  900 /* bytes of any record */
#define FEDERATION_SUMMARY_MAX 512 /* bytes of a summary */
#define FEDERATION_DOMAINS     100 /* that one domain can trust */
#define FEDERATION_SEEDS       3   /* addresses in a card or a trust record */
#define FEDERATION_TAGS        16  /* environments on one page of a presence */
#define FEDERATION_PAGES       (ENV_MAX / FEDERATION_TAGS)
#define FEDERATION_STALE       (60 * VI_SEC) /* an older summary isn't used any more */
#define FEDERATION_PUBLISH     (10 * VI_SEC) /* between summaries for the other representatives */
#define FEDERATION_VIEW        (30 * VI_SEC) /* between views for the domain's own members */
#define FEDERATION_SHARE_MOST  100           /* percent of a host */
#define FEDERATION_CARD_PREFIX "violin-domain1-"
#define FEDERATION_CARD_TEXT   1024

/* ---- card ---- */

struct federation_card {
    char domain[CERT_NAME_MAX + 1];
    uint8_t authority[CERT_KEY];
    unsigned seeds; /* 1 to FEDERATION_SEEDS */
    struct seed seed[FEDERATION_SEEDS];
};
int federation_card_encode(const struct federation_card *c,
                           char out[FEDERATION_CARD_TEXT]); /* 0 or VI_EINVAL */
/* Reads a card, even if it was pasted badly (vi_text_code()). On an error, *why is a sentence for
 * people, unless why is NULL. */
int federation_card_decode(struct federation_card *c, const char *text, const char **why);

/* ---- trust ---- */

/* How much of another domain's guests this domain takes: their number, memory, and percent of one
 * CPU. All 0: none. */
struct federation_limits {
    uint32_t guests, memory_mib, cpu_pct;
    uint32_t cpu_share_pct; /* of a full host, which they keep against this domain's own guests */
    uint32_t one_way;       /* 1: this domain's guests may go there even if they can't return */
    uint32_t equal_turns; /* 1: its jobs rank like this domain's; struct federation_turns says it */
};

struct federation_trust {
    struct federation_card with; /* the other domain; it may have no seeds if withdrawn */
    struct federation_limits limits;
    bool withdrawn;    /* it isn't trusted any more */
    uint64_t version;  /* µs since 1970 */
    unsigned cert_len; /* the signer's certificate */
    uint8_t cert[CERT_MAX];
};
extern const struct signed_codec federation_trust_signed;

/* A later trust record ends this promise, unless a new one comes with it. */
struct federation_turns {
    char domain[CERT_NAME_MAX + 1];
    uint64_t version;  /* of the trust record */
    unsigned cert_len; /* the signer's certificate */
    uint8_t cert[CERT_MAX];
};
extern const struct signed_codec federation_turns_signed;

/* ---- summary, view ---- */

struct federation_summary {
    char domain[CERT_NAME_MAX + 1];
    uint64_t version; /* µs since 1970 */
    uint32_t hosts, suspects, environments;
    uint32_t cpu_pct, cpu_used_pct; /* percent of one CPU, summed over the hosts */
    uint64_t memory_mib, memory_free_mib;
    uint32_t knows_serials; /* 1: all of its hosts do, as in struct policy_load */
    uint32_t unused;        /* 0 */
    /* The sum of place_claimed_pct(). */
    uint32_t cpu_claimed_pct;
};
extern const struct signed_codec federation_summary_signed;

struct federation_view {
    struct federation_summary summary; /* version 0: none has come yet */
    uint64_t version;                  /* of the view itself */
    struct seed rep;                   /* the domain's representative, with a numeric address */
    char representative_host[CERT_NAME_MAX + 1];
};
extern const struct signed_codec federation_view_signed;

/* ---- presence ---- */

struct federation_presence {
    uint64_t version;
    struct mesh_addr addr;
    unsigned n; /* environments; 0: this page has none any more */
    uint8_t envs[FEDERATION_TAGS][ENV_TAG_SIZE];
    unsigned cert_len;
    uint8_t cert[CERT_MAX];
    unsigned page;
};
extern const struct signed_codec federation_presence_signed;
/* The first page has the host's id. */
struct vi_id federation_presence_key(const struct vi_id *host, unsigned page);

/* ---- all records ---- */

/* Checks that the record's signature is by the key pk. Returns 0 or VI_EAUTH. */
int federation_verify(unsigned kind, const uint8_t *data, size_t len, const uint8_t pk[32]);
/* The key under which the gossip keeps the record about a domain. */
void federation_domain_key(struct vi_id *key, const char *domain);
bool federation_is_key_of(const struct vi_id *key, const char *domain);

/* Of the struct seed that CALL_REDIRECT tells. */
extern const struct codec federation_redirect_codec;

#endif
