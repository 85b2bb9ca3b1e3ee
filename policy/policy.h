/* The policy's public header: everything that peer/ may use of this folder. */
#ifndef POLICY_POLICY_H
#define POLICY_POLICY_H

#include "policy/envmove/envmove.h"
#include "policy/envmove/quota.h"
#include "policy/envmove/survey.h"
#include "policy/handover/handover.h"
#include "policy/handover/pace.h"
#include "policy/handover/rounds.h"
#include "policy/host/history.h"
#include "policy/host/host.h"
#include "policy/place/served.h"
#include "policy/place/blocks.h"
#include "policy/place/domain.h"
#include "policy/place/request.h"
#include "policy/plan.h"
#include "policy/sleep/sleep.h"
#include "policy/waits.h"

#endif
