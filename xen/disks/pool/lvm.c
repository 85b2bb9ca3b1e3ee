/* See lvm.h. */
#include "xen/disks/pool/lvm.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/array.h"
#include "peer/base/assert.h"
#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/system/folder.h"
#include "xen/disks/internal.h"

#define SETTINGS_TEXT (64 << 10)
#define WORDS_MAX     128

/* ---- the operator's settings */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct lvm_settings known;
static int64_t known_version = -1;

static int64_t version_of_files(void)
{
    static const char *const files[] = {"/etc/lvm/lvm.conf", "/etc/lvm/lvmlocal.conf"};
    int64_t version = 0;
    struct stat st;

    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        if (!stat(files[i], &st))
            version += disk_nanoseconds(st.st_ctim) / 2;
    return version;
}

/* `lvm config` reads no device, and takes no lock. */
static bool read_settings(struct lvm_settings *out)
{
    char *text = malloc(SETTINGS_TEXT);
    bool whole = text && !tool_run(TOOL_WORDS("lvm", "config"), text, SETTINGS_TEXT, NULL, 0) &&
                 strlen(text) < SETTINGS_TEXT - 1;

    *out = whole ? lvm_parse_settings(text) : (struct lvm_settings){0};
    free(text);
    return whole;
}

struct lvm_settings lvm_settings(bool anew)
{
    int64_t version = version_of_files();

    pthread_mutex_lock(&lock);
    if (anew || version != known_version)
        known_version = read_settings(&known) ? version : -1;
    const struct lvm_settings settings = known;
    pthread_mutex_unlock(&lock);
    return settings;
}

/* ---- the guests' devices. Each is added to a pattern as `|NAME`, with the kernel's name. */

static bool dm_attribute(const char *device, const char *key, char out[DM_TEXT])
{
    return file_read_line(PATH_OF("/sys/block/%s/dm/%s", device, key), out, DM_TEXT) && out[0];
}

/* A drive of LUKS or multipath may have such a name, too, but it has a UUID. See dm_mark(). */
static bool is_violins(const char *device)
{
    char text[DM_TEXT];

    if (strncmp(device, "dm-", strlen("dm-")) != 0 || !dm_attribute(device, "name", text) ||
        strncmp(text, "violin-", strlen("violin-")) != 0)
        return false;
    return !dm_attribute(device, "uuid", text) || !strncmp(text, "failed-", strlen("failed-"));
}

static void add_with_members(FILE *pattern, const char *device)
{
    fprintf(pattern, "|%s", device);
    EACH_NAME (member, PATH_OF("/sys/block/%s/slaves", device))
        if (!is_violins(member.name))
            fprintf(pattern, "|%s", member.name);
}

static void add_violins(FILE *pattern)
{
    EACH_NAME (device, "/sys/block")
        if (is_violins(device.name))
            add_with_members(pattern, device.name);
}

/* Linux's drivers/block/xen-blkback/xenbus.c shows the number in hexadecimal. */
static void add_backend(FILE *pattern, const char *number_file)
{
    char number[32];
    unsigned major_is, minor_is;

    if (!file_read_line(number_file, number, sizeof number) ||
        sscanf(number, "%x:%x", &major_is, &minor_is) != 2)
        return;

    char *device = realpath(PATH_OF("/sys/dev/block/%u:%u", major_is, minor_is), NULL);
    if (device && !is_violins(basename(device)))
        fprintf(pattern, "|%s", basename(device));
    free(device);
}

static void add_directly_used(FILE *pattern)
{
    EACH_MATCH (m, "/sys/bus/xen-backend/devices/vbd-*/physical_device")
        add_backend(pattern, m.path);
}

/* A filter that only rejects hides a device by any one of its names. Copies that no guest has, and
 * snapshots, are known by the names that Violin gives them. */
static void write_filter(FILE *config, const char *setting)
{
    fprintf(config, " %s=[\"r,^/dev/(.*/violin[.][^/]*[.](disk|copy)", setting);
    add_violins(config);
    add_directly_used(config);
    fputs(")((p|-part)[0-9]+)?$,\"]", config);
}

/* ---- commands */

/* The caller frees it. NULL: out of memory. */
static char *config_with(const char *settings)
{
    const char *filter = lvm_settings(false).unused_filter;
    char *text = NULL;
    size_t len;
    FILE *config = open_memstream(&text, &len);

    if (!config)
        return NULL;
    fputs("devices{ignore_suspended_devices=1", config);
    if (filter)
        write_filter(config, filter);
    fprintf(config, "} %s", settings ? settings : "");

    if (!fclose(config))
        return text;
    free(text);
    return NULL;
}

int lvm_run(struct lvm_command command, char *out, size_t size, char *why, size_t cap)
{
    char *config = config_with(command.settings);
    const char *words[WORDS_MAX] = {command.words[0], "--config", config};
    size_t n = 3;

    if (!config)
        return vi_fail(VI_ENOMEM, why, cap, "out of memory");
    for (const char *const *word = command.words + 1; *word; word++) {
        VI_ASSERT(n < WORDS_MAX - 1);
        words[n++] = *word;
    }

    int err = tool_run_on(command.group ? command.group : words[n - 1], words, out, size, why, cap);
    free(config);
    return err;
}
