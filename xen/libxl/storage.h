/* Recognises storage that several hosts can reach. It reads only the kernel's tables and /dev,
 * since a call on a file whose server is down would block the agent. */
#ifndef XEN_LIBXL_STORAGE_H
#define XEN_LIBXL_STORAGE_H

/* The name of the shared storage that a disk's path is on, such as "NFS" or "iSCSI"; NULL if none
 * is recognised. /proc, /sys and /dev are looked for in the folder `root`: "" for this host's. */
const char *storage_shared(const char *root, const char *path);

#endif
