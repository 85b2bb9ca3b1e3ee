/* Finds the properties (properties.h) of a volume or file in the stack of devices below it. */
#ifndef XEN_DISK_STACK_H
#define XEN_DISK_STACK_H

#include <sys/types.h>

#include "xen/disks/properties.h"

/* Only encryption and redundancy. */
unsigned stack_of_device(dev_t device);
/* A missing file has the properties of the nearest directory above it. */
unsigned stack_of_path(const char *path);

#endif
