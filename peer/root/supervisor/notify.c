/* See notify.h. */
#include "peer/root/supervisor/notify.h"

#include <string.h>

#include "peer/base/array.h"
#include "peer/base/log.h"
#include "peer/base/systemd.h"
#include "peer/root/supervisor/supervisor.h"

enum notify_word notify_read(const struct link_message *m, char text[NOTIFY_TEXT])
{
    static const struct {
        const char *method;
        enum notify_word word;
        bool has_text;
    } words[] = {{"ready", NOTIFY_READY, false},
                 {"alive", NOTIFY_ALIVE, false},
                 {"status", NOTIFY_STATUS, true},
                 {"reload", NOTIFY_RELOAD, false},
                 {"log-level", NOTIFY_LEVEL, true}};
    struct vi_reader r = m->body;
    text[0] = '\0';
    for (unsigned i = 0; m->kind == LINK_NOTIFICATION && i < ARRAY_SIZE(words); i++) {
        if (strcmp(m->method, words[i].method) != 0)
            continue;
        if (words[i].has_text)
            vi_read_cstr(&r, text, NOTIFY_TEXT);
        return r.err ? NOTIFY_NOTHING : words[i].word;
    }
    return NOTIFY_NOTHING;
}

void supervisor_fails(const char *why)
{
    vi_log_fatal(why);
    systemd_tell("STATUS", why);
}
