#include "peer/base/assert.h"

#include <stdlib.h>

#include "peer/base/log.h"

_Noreturn void vi_assert_failed(const char *condition, const char *file, int line)
{
    vi_log(VI_LOG_ERROR, "violin", "%s:%d: `%s` is false: a fault in Violin; please report it",
           file, line, condition);
    abort();
}
