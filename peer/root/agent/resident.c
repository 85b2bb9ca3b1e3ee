/* Locks code in memory. See resident.h. */
#include "peer/root/agent/resident.h"

#include <errno.h>
#include <link.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>

#include "peer/base/array.h"

/* The program itself has no name. */
static bool is_needed(const char *name)
{
    static const char *const libraries[] = {"/libc.", "/ld-", "/libuv.", "/libxenctrl.",
                                            "/libxencall."};

    for (size_t i = 0; i < ARRAY_SIZE(libraries); i++)
        if (strstr(name, libraries[i]))
            return true;
    return !name[0];
}

static int lock_object(struct dl_phdr_info *object, size_t size, void *arg)
{
    int *error = arg;

    (void)size;
    for (unsigned i = 0; i < object->dlpi_phnum && is_needed(object->dlpi_name); i++) {
        const ElfW(Phdr) *part = &object->dlpi_phdr[i];
        if (part->p_type == PT_LOAD &&
            mlock((const void *)(object->dlpi_addr + part->p_vaddr), part->p_filesz))
            *error = errno;
    }
    return 0;
}

int agent_stay_resident(void)
{
    int error = 0;

    (void)dl_iterate_phdr(lock_object, &error);
    return error;
}
