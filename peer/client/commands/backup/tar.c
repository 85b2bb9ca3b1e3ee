/* Loads libarchive. See tar.h. */
#include "peer/client/commands/backup/tar.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#define LIBRARY "libarchive.so.13"

struct tar_library tar;

static bool find(void *library, const char *name, void *function)
{
    void *address = dlsym(library, name);
    memcpy(function, &address, sizeof address);
    return address != NULL;
}

#define FIND(name) found = found && find(library, "archive_" #name, &tar.name);

bool tar_load(void)
{
    void *library = dlopen(LIBRARY, RTLD_NOW);
    bool found = library != NULL;

    TAR_FUNCTIONS(FIND)
    if (!found)
        fprintf(stderr, "violin: %s: install the package libarchive13\n", dlerror());
    return found;
}
