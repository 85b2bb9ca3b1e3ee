/* Who this host is, whom it trusts, which keys are revoked. */
#ifndef PEER_KEYS_KEYS_H
#define PEER_KEYS_KEYS_H

#include "peer/common/keys/archive.h"
#include "peer/common/keys/backup.h"
#include "peer/common/keys/blocklist.h"
#include "peer/common/keys/identity.h"
#include "peer/common/keys/keyring.h"
#include "peer/common/keys/statements.h"
#include "peer/common/keys/trust.h"

#endif
