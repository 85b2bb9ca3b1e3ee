/* The sections of the manual pages that no table has. Their texts have the form of those in the
 * table of commands; see internal.h. */
#ifndef PEER_CLI_MANUAL_TEXT_H
#define PEER_CLI_MANUAL_TEXT_H

#define MANUAL_DATE "2026-12-21" /* of these texts */

struct manual_section {
    const char *heading, *text;
};

/* Each ends with a NULL heading. */
extern const struct manual_section manual_before[], manual_after[], manual_config_before[],
    manual_config_after[];

#endif
