/* The part of affinity.c that comes before a domain is built. */
#ifndef XEN_LIBXL_AFFINITY_H
#define XEN_LIBXL_AFFINITY_H

struct backend_op;

/* Keeps the memory of op->config off NUMA nodes on which the masks of xl.conf leave it no CPU. */
void backend_choose_nodes(struct backend_op *op);

#endif
