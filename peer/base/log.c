/* The log. See log.h. */
#include "peer/base/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/array.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/base/trace.h"

static enum vi_level most_level = VI_LOG_INFO;
static void (*log_sink)(void *, enum vi_level, const char *, const char *);
static void *sink_arg;

bool vi_log_level(const char *word)
{
    static const char *const words[] = {"error", "warn", "info", "debug"};
    int level = vi_word_place(words, ARRAY_SIZE(words), word);

    if (level >= 0)
        most_level = (enum vi_level)level;
    return level >= 0;
}

/* systemd names the device and inode of the journal's socket (systemd.exec(5), JOURNAL_STREAM), so
 * that a program can tell whether its stderr still leads there. */
static bool to_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    unsigned long long device, inode;
    struct stat st;
    return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 && !fstat(2, &st) &&
           st.st_dev == device && st.st_ino == inode;
}

/* The journal takes a line's priority from its beginning (sd-daemon(3)), and knows the program. */
static void print(enum vi_level l, const char *word, const char *text)
{
    static const char priority[] = {'3', '4', '6', '7'};
    if (to_journal())
        fprintf(stderr, "<%c>%s\n", priority[l], text);
    else
        fprintf(stderr, "violin: %s%s\n", word, text);
}

void vi_log_fatal(const char *why)
{
    print(VI_LOG_ERROR, "", why);
}

void vi_log_sink(void (*sink)(void *arg, enum vi_level l, const char *area, const char *text),
                 void *arg)
{
    log_sink = sink;
    sink_arg = arg;
}

void vi_log(enum vi_level l, const char *area, const char *fmt, ...)
{
    static const char *const words[] = {"error: ", "warning: ", "", ""};
    char text[1024], line[1100]; /* a longer text is cut */
    VI_FORMAT_ARGUMENTS(text, sizeof text, fmt);
    /* keeps each event in one line, even if a peer's name has control characters */
    for (char *p = text; *p; p++)
        if ((unsigned char)*p < 32 || *p == 127)
            *p = '?';
    trace_add(l, area, text);
    if (l > most_level)
        return;
    if (log_sink) {
        log_sink(sink_arg, l, area, text);
        return;
    }
    snprintf(line, sizeof line, "%s: %s", area, text);
    print(l, strcmp(area, "warning") ? words[l] : "", line); /* it would say the same twice */
}
