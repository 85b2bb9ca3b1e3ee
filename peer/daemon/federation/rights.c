/* Finds out which rights a host of another domain has there.
 *
 * The proof is a delegation that its domain's authority has signed. The host itself is asked for
 * that, and so is its domain's representative, which also knows of a withdrawal. The newest counts.
 */
#include "peer/daemon/federation/visitors.h"

#include <string.h>

#include "peer/base/err.h"
#include "peer/daemon/federation/internal.h"

#define ASK_EVERY (2 * VI_SEC)
#define TRUSTED   (6 * VI_SEC) /* longer than that and an unanswered call */

int visit_rights_answer(struct daemon *d, const uint8_t *body, size_t len, uint8_t *out)
{
    const struct delegation *known = len == CERT_KEY ? keyring_delegation(d->keyring, body) : NULL;
    return known && !delegation_encode(known, out, CALL_BODY_MAX, &len) ? (int)len : VI_ENOTFOUND;
}

static bool is_valid(const struct foreign_right *r, const struct delegation *of, vi_time wall)
{
    const struct trust *t = r->d->keyring->trust;
    if (strcmp(of->domain, r->domain) || memcmp(of->d.issuer, r->key, CERT_KEY))
        return false;

    for (unsigned i = 0; i < TRUST_MAX; i++)
        if (!strcmp(t->slot[i].domain, r->domain) &&
            !delegation_verify(of, t->slot[i].authority, wall))
            return true;
    return false;
}

static void on_answer(void *arg, int err, const uint8_t *body, size_t len)
{
    struct foreign_right *r = arg;
    struct delegation got;
    vi_time wall = vi_clock_wall();

    if (!err && !delegation_decode(&got, body, len) && got.d.not_before >= r->newest.d.not_before &&
        is_valid(r, &got, got.d.not_before))
        r->newest = got;
    if (--r->asking)
        return;

    if (wall < r->newest.d.not_before) /* the other domain's clock is ahead */
        wall = r->newest.d.not_before;
    r->operates = caps_operate(r->newest.d.caps) && is_valid(r, &r->newest, wall);
    r->answered = daemon_now();
}

static void ask(struct foreign_right *r, const struct vi_id *host)
{
    r->asking +=
        !calls_ask(r->d->calls, daemon_now(), host, CALL_RIGHTS, r->key, CERT_KEY, on_answer, r);
}

/* The one that was unused for longest makes way. NULL: all wait for answers. */
static struct foreign_right *right_of(struct daemon *d, const struct cert *c)
{
    struct foreign_right *all = d->federation->right, *oldest = NULL;

    for (struct foreign_right *r = all; r < all + FEDERATION_RIGHTS; r++) {
        if (!memcmp(r->key, c->ed, CERT_KEY) && !strcmp(r->domain, c->domain))
            return r;
        if (!r->asking && (!oldest || r->answered < oldest->answered))
            oldest = r;
    }
    if (oldest) {
        *oldest = (struct foreign_right){.d = d};
        memcpy(oldest->key, c->ed, CERT_KEY);
        memcpy(oldest->domain, c->domain, sizeof oldest->domain);
    }
    return oldest;
}

int visit_may(struct daemon *d, const struct vi_id *from, unsigned access)
{
    const struct federation_domain *f;
    struct foreign_right *r;
    struct vi_id representative;
    struct cert c;
    if (!net_foreign(d, from, &c) || !(f = federation_find(d, c.domain)) ||
        federation_gone(d, from))
        return VI_EAUTH;
    if (!(r = right_of(d, &c)))
        return CALL_LATER;

    vi_time age = r->answered ? daemon_now() - r->answered : VI_NEVER;
    if (age > ASK_EVERY && !r->asking) {
        cert_peer_id(&representative, f->view.rep.ed);
        if (f->view.version && !vi_id_equal(&representative, from))
            ask(r, &representative);
        ask(r, from);
    }

    bool envs = c.caps & CERT_ENV && !(r->newest.d.caps & DELEGATION_NO_ENV);
    bool may = r->operates && (envs || !(access & RPC_ENVS));
    if (age > (may ? TRUSTED : ASK_EVERY))
        return CALL_LATER;
    return may ? 0 : VI_EAUTH;
}
