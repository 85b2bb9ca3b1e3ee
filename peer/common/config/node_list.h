/* Lists of guests as Slurm writes them, such as "job-[1-4,7],job-head". Pure. */
#ifndef PEER_CONFIG_NODE_LIST_H
#define PEER_CONFIG_NODE_LIST_H

#include <stddef.h>
#include <stdint.h>

#define NODE_LIST_TEXT   2600 /* bytes of a list that names 65 guests one by one */
#define NODE_LIST_NAME   64   /* with NUL */
#define NODE_LIST_RANGES 160  /* bytes that any numbers from 1 to 64 take as ranges */

/* Writes each name of the list. A range without a name, such as "1-4", gives bare numbers. Returns
 * how many, VI_EFULL if they are more than `most`, or VI_EINVAL. */
int node_list_expand(const char *text, char out[][NODE_LIST_NAME], unsigned most);
/* Returns the number in "ENV-7" or "7", 0 for "ENV-head" or "head", and else -1. */
int node_list_number(const char *env, const char *name);
/* Writes a set of numbers, whose lowest bit stands for 1, like "1-4,7". Returns out. */
const char *node_list_ranges(uint64_t numbers, char out[NODE_LIST_RANGES]);

#endif
