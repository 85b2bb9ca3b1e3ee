/* Adds the boothook deploy/guest/clone-identity.sh to a copy's user data and vendor data. Both get
 * it, because a guest may tell cloud-init to ignore either.
 *
 * Each becomes a MIME message of three parts. The hook is first, so that it runs before any other
 * boothook. The original's data follows. The copy's name is last, so that it overrides a name in
 * that data. */
#include "peer/client/commands/backup/reseed_internal.h"

#include <jansson.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BOUNDARY  "violin-clone-data"
#define DELIMITER "\n--" BOUNDARY "\n"
#define HOOK_PART                                                                                  \
    "Content-Type: multipart/mixed; boundary=\"" BOUNDARY "\"\nMIME-Version: 1.0\n" DELIMITER      \
    "Content-Type: text/cloud-boothook\n"                                                          \
    "Content-Disposition: attachment; filename=\"violin-clone\"\n\n"
#define NAME_PART                                                                                  \
    DELIMITER "Content-Type: text/cloud-config\n"                                                  \
              "Content-Disposition: attachment; filename=\"violin-name\"\n\n"
/* With this type, cloud-init goes by the part's first line, as it does for a whole file. */
#define ANY_TYPE "Content-Type: text/x-not-multipart\n"

#define NO_DATA    "#cloud-config\n{}\n"
#define MIME_SEEN  4096 /* bytes in which cloud-init looks for a MIME header */
#define LINE_BYTES 57   /* make 76 characters of base64, the most that RFC 2045 allows */

/* clang-format off */
__asm__(".section .rodata\n"
    ".global reseed_hook_script\nreseed_hook_script:\n"
    ".incbin \"deploy/guest/clone-identity.sh\"\n.byte 0\n"
    ".previous\n");
extern const char reseed_hook_script[];
/* clang-format on */

/* ---- what the data is ---- */

static bool begins(const char *text, const char *start)
{
    return !strncasecmp(text + strspn(text, " \t\r\n"), start, strlen(start));
}

static bool is_mime(const char *text)
{
    static const char mark[] = "MIME-Version:";
    const char *found = strcasestr(text, mark);

    return found && (size_t)(found - text) + strlen(mark) <= MIME_SEEN;
}

/* Other data may be for Cloudbase-Init, Ignition or Talos. */
static bool is_for_cloud_init(const char *text)
{
    static const char *const first_lines[] = {"#cloud-", "#!", "#include", "#part-handler",
                                              "## template:"};

    for (size_t i = 0; i < sizeof first_lines / sizeof *first_lines; i++)
        if (begins(text, first_lines[i]))
            return true;
    return is_mime(text);
}

static bool includes_urls(const char *text)
{
    return begins(text, "#include") || (is_mime(text) && strcasestr(text, "text/x-include"));
}

/* cloud-init garbles a part that isn't ASCII. */
static bool needs_base64(const char *text)
{
    for (const char *c = text; *c; c++)
        if ((unsigned char)*c > 127 || *c == '\r')
            return true;
    return strstr(text, BOUNDARY) != NULL;
}

/* Finds the original's part in the data of a copy. Returns NULL for any other data. */
static const char *original_part(const char *text, size_t *len)
{
    if (strncmp(text, HOOK_PART, strlen(HOOK_PART)) != 0)
        return NULL;

    const char *delimiter = strstr(text + strlen(HOOK_PART), DELIMITER);
    const char *part = delimiter ? delimiter + strlen(DELIMITER) : NULL;
    const char *end = part ? strstr(part, NAME_PART) : NULL;
    if (!end)
        return NULL;

    *len = (size_t)(end - part);
    return part;
}

/* ---- the message ---- */

static void write_base64(FILE *out, const char *text)
{
    char line[sodium_base64_ENCODED_LEN(LINE_BYTES, sodium_base64_VARIANT_ORIGINAL)];

    for (size_t n; (n = strnlen(text, LINE_BYTES)); text += n)
        fprintf(out, "%s\n",
                sodium_bin2base64(line, sizeof line, (const uint8_t *)text, n,
                                  sodium_base64_VARIANT_ORIGINAL));
}

static void write_original(FILE *out, const char *text)
{
    size_t len;
    const char *part = original_part(text, &len);

    if (part) {
        fwrite(part, 1, len, out);
    } else if (is_mime(text)) {
        fputs(text, out);
    } else if (needs_base64(text)) {
        fputs(ANY_TYPE "Content-Transfer-Encoding: base64\n\n", out);
        write_base64(out, text);
    } else {
        fprintf(out, ANY_TYPE "\n%s", text);
    }
}

static bool write_name(FILE *out, const char *name)
{
    json_t *config =
        json_pack("{ss ss sb}", "hostname", name, "fqdn", name, "preserve_hostname", false);

    fputs("#cloud-config\n", out);
    bool written = config && !json_dumpf(config, out, 0);
    json_decref(config);
    return written;
}

static char *with_hook(const char *original, const struct reseed_identity *copy)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (!out)
        return NULL;

    fprintf(out, HOOK_PART "#!/bin/sh -e\nORIGINALS='%s'\n%s" DELIMITER, copy->originals,
            reseed_hook_script);
    write_original(out, original);
    fputs(NAME_PART, out);
    bool has_name = write_name(out, copy->host_name);
    fputs("\n\n--" BOUNDARY "--\n", out);

    bool failed = !has_name || ferror(out);
    if (!fclose(out) && !failed)
        return text;
    free(text);
    return NULL;
}

/* The hook can't hold back data that another program reads. Nor does it run if cloud-init fails to
 * fetch a URL, as it would in an environment without a way out. So the copy keeps such data only if
 * nobody could log in without it. */
char *reseed_user_data(const char *text, const struct reseed_identity *copy)
{
    bool defeats_hook = !is_for_cloud_init(text) || includes_urls(text);

    if (defeats_hook && copy->has_keys)
        return with_hook(NO_DATA, copy);
    return is_for_cloud_init(text) ? with_hook(text, copy) : strdup(text);
}

char *reseed_vendor_data(const char *text, const struct reseed_identity *copy)
{
    return with_hook(text, copy);
}
