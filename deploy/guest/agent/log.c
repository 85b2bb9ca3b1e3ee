/* The agent's log. Its reader may itself be waiting for memory, so a line is lost rather than
 * waited for. */
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"
#include "peer/base/text.h"

void agent_log(const char *format, ...)
{
    struct pollfd out = {.fd = STDERR_FILENO, .events = POLLOUT};
    char line[2 * SETTING_MAX];

    VI_FORMAT_ARGUMENTS(line, sizeof line, format);
    if (poll(&out, 1, 0) == 1)
        fprintf(stderr, "violin-report: %s\n", line);
}
