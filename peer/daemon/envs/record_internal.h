/* What the files that encode environments' records share. */
#ifndef PEER_ENVDEF_INTERNAL_H
#define PEER_ENVDEF_INTERNAL_H

#define ENV_LABEL    "violin environment record"
#define ENV_BODY_MAX (ENV_RECORD_MAX - SIGNATURE_SIZE)

/* The fields of a struct env_annex. */
extern const struct codec env_annex_head_codec;

#endif
