/* Error codes that every part of Violin uses.
 *
 * A function that can fail returns 0 or one of these negative codes. The codes are stable, because
 * the control socket and the mesh carry them. */
#ifndef PEER_BASE_ERR_H
#define PEER_BASE_ERR_H

enum vi_err {
    VI_OK = 0,
    VI_ENOMEM = -1,        /* allocation failed; nothing changed */
    VI_EINVAL = -2,        /* an argument or a value is out of its range */
    VI_EFULL = -3,         /* a bounded table, queue or buffer is full */
    VI_ENOTFOUND = -4,     /* no such thing */
    VI_EEXIST = -5,        /* it exists already */
    VI_EAUTH = -6,         /* not authentic, or not allowed */
    VI_EEXPIRED = -7,      /* no longer valid, or not yet */
    VI_EREPLAY = -8,       /* it was received before */
    VI_EPROTO = -9,        /* malformed or out of sequence */
    VI_EVERSION = -10,     /* a version that this program does not speak */
    VI_EIO = -11,          /* the operating system refused; errno or the log says why */
    VI_ETIMEDOUT = -12,    /* no answer in time */
    VI_EREFUSED = -13,     /* the other side refused */
    VI_ECANCELED = -14,    /* canceled on purpose */
    VI_ESTATE = -15,       /* not possible in the present state */
    VI_EUNSUPPORTED = -16, /* impossible on this host or with this guest */
    VI_EAGAIN = -17,       /* not now; the caller may try again */
    /* Only from the agent to the daemon. */
    VI_EQUOTA = -18,  /* an operator's quota is used up */
    VI_ECONSENT = -19 /* possible only if an operator says yes to a loss */
};

/* A short English phrase for a code, never NULL. Static storage. */
const char *vi_strerror(int err);

#endif
