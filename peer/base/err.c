/* Phrases for error codes. See err.h. */
#include "peer/base/err.h"

const char *vi_strerror(int err)
{
    switch (err) {
    case VI_OK: return "no error";
    case VI_ENOMEM: return "out of memory";
    case VI_EINVAL: return "not a valid value";
    case VI_EFULL: return "a limit is reached";
    case VI_ENOTFOUND: return "not found";
    case VI_EEXIST: return "exists already";
    case VI_EAUTH: return "not authentic or not allowed";
    case VI_EEXPIRED: return "expired";
    case VI_EREPLAY: return "received before";
    case VI_EPROTO: return "malformed";
    case VI_EVERSION: return "a version that this program does not speak";
    case VI_EIO: return "input/output error";
    case VI_ETIMEDOUT: return "no answer in time";
    case VI_EREFUSED: return "refused";
    case VI_ECANCELED: return "canceled";
    case VI_ESTATE: return "not possible in the present state";
    case VI_EUNSUPPORTED: return "not supported here";
    case VI_EAGAIN: return "not possible now; try again";
    case VI_EQUOTA: return "a quota is used up";
    case VI_ECONSENT: return "it needs a yes";
    default: return "unknown error";
    }
}
