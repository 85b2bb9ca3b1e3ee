/* See facts.h. */
#include "peer/common/keeper/facts.h"

/* These are stored, and sent to other hosts. */
static const char *const lines[] = {
    [FACT_PENDING] = "~pending=1\n",
    [FACT_FELL_BACK] = "~fell_back=1\n",
    [FACT_AUTHORED] = "~authored=1\n",
    [FACT_RELEASED] = "~released=1\n",
    [FACT_CRASH_ENDS] = "~on_crash_chosen=1\n",
    [FACT_CLUSTER] = "~cluster=1\n",
    [FACT_KEYED] = "~keyed=1\n",
    [FACT_SINGLE] = "~single=1\n",
    [FACT_PREPARED] = "~prepared=1\n",
};

const char *guest_fact_line(enum guest_fact fact)
{
    return lines[fact];
}

bool guest_has_fact(const char *options, enum guest_fact fact)
{
    return hv_option(options, lines[fact]) != NULL;
}

bool guest_add_fact(char options[HV_OPTIONS_MAX], enum guest_fact fact)
{
    return guest_has_fact(options, fact) || hv_options_add(options, lines[fact]);
}

void guest_drop_fact(char options[HV_OPTIONS_MAX], enum guest_fact fact)
{
    hv_options_drop(options, lines[fact]);
}
