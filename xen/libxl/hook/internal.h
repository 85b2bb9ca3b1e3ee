/* What the files of rounds.so share. */
#ifndef XEN_LIBXL_HOOK_INTERNAL_H
#define XEN_LIBXL_HOOK_INTERNAL_H

#include <dlfcn.h>
#include <stdbool.h>
#include <sys/uio.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#define XC_WANT_COMPAT_MAP_FOREIGN_API
#include <xenctrl.h>
#include <xenguest.h>

#include "xen/libxl/hook/rounds.h"

/* A function that takes the place of one of Xen's, and the one that it hides. */
#define REPLACES   __attribute__((visibility("default")))
#define XENS(name) (__extension__(__typeof__(name) *) dlsym(RTLD_NEXT, #name))

/* Types of records in libxenguest's stream. */
#define RECORD_END        0
#define RECORD_PAGE_DATA  1
#define RECORD_P2M_FRAMES 3

/* libxenctrl exports these, but no public header has them. */
int writev_exact(int fd, const struct iovec *parts, int n);
int xc_get_pfn_type_batch(xc_interface *xch, uint32_t dom, unsigned n, xen_pfn_t *frames);

/* ---- preload.c */
bool hook_in_helper(void);

/* ---- rounds.c */
/* The agent's answer; 0 if the agent is gone, or the migration has lost its stream. */
char hook_ask(const void *message, size_t len);

/* ---- logdirty.c */
/* Call them around a save that an agent steers. */
void logdirty_begin(uint32_t domid, int stream_fd);
void logdirty_end(void);
/* Carries out HOOK_SCAN, and returns the agent's next order as hook_ask() does. */
char logdirty_scan(void);

/* ---- unused.c */
/* Call it before each save, with its flags. */
void unused_begin(xc_interface *xch, uint32_t domid, uint32_t flags);
/* As Xen's xc_get_pfn_type_batch(), but frames that needn't be sent are marked. */
int unused_types(xc_interface *xch, uint32_t domid, unsigned n, xen_pfn_t *frames);
/* Returns whether this record, which is about to be written, can be left out. */
bool unused_drops(const struct iovec *parts);

#endif
