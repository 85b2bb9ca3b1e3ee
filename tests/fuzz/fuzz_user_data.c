/* User data and public keys: whatever they are, what is said of them is text. */
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/daemon/provision/input/input.h"
#include "peer/daemon/provision/seed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size < SEED_USER_DATA ? size : SEED_USER_DATA);
    struct objections f = {.n = 0};

    if (!text)
        return 0;
    user_data_check(text, true, &f);
    ssh_keys_check(text, "keys", &f);
    free(text);
    if (!vi_text_is_utf8(f.refusal))
        abort();
    return 0;
}
