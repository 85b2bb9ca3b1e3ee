/* What the files of rounds.so share. */
#ifndef XEN_LIBXL_HOOK_INTERNAL_H
#define XEN_LIBXL_HOOK_INTERNAL_H

#include <dlfcn.h>
#include <stdbool.h>

/* Xen's headers want GNU C, and would otherwise not compile. */
#undef __STRICT_ANSI__
#define XC_WANT_COMPAT_MAP_FOREIGN_API
#include <xenctrl.h>
#include <xenguest.h>

#include "xen/libxl/hook/rounds.h"

/* A function that takes the place of one of Xen's, and the one that it hides. */
#define REPLACES   __attribute__((visibility("default")))
#define XENS(name) (__extension__(__typeof__(name) *) dlsym(RTLD_NEXT, #name))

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

#endif
