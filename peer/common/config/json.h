/* Settings as JSON, for programs. */
#ifndef PEER_CONFIG_JSON_H
#define PEER_CONFIG_JSON_H

#include "peer/common/config/config.h"

/* Prints a setting's value on standard output. `quoted` prints a string. */
void config_print_json(const struct config *c, const char *name, void (*quoted)(const char *text));

#endif
