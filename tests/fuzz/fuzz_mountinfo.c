/* A line of /proc/self/mountinfo, as the guests' agent reads it. */
#include "deploy/guest/agent/mountinfo.c" /* NOLINT(bugprone-suspicious-include) */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *line = strndup((const char *)data, size);
    struct mountinfo entry;

    if (line && mountinfo_parse(line, &entry) &&
        strlen(entry.path) + strlen(entry.type) + strlen(entry.source) >= size)
        __builtin_trap();
    free(line);
    return 0;
}
