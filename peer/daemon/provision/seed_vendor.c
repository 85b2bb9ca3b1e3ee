/* A seed's vendor data: the guests' names, the agent, and for a cluster violin-cluster.py.
 *
 * The last is in a boothook, because cloud-init installs the user's packages before it runs any
 * script, and nodes need their head for that. */
#include "peer/daemon/provision/seed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/daemon/provision/core.h"

#define BOUNDARY "violin-vendor-data"

/* The Makefile builds this file again when one of those in deploy/guest/ changes. */
#define TEXT(lines)  ".ascii \"" lines "\"\n"
#define SCRIPT(name) ".global " name "\n" name ":\n"
#define HERE_DOCUMENT(to, file)                                                                    \
    TEXT("cat >" to " <<'END_OF_FILE'\\n")                                                         \
    ".incbin \"deploy/guest/" file "\"\n" TEXT("END_OF_FILE\\n")
#define REPORTER "/usr/local/share/violin/guest/violin-report"
#define AGENT    REPORTER ".new"

/* clang-format off */
__asm__(".section .rodata\n"
    SCRIPT("seed_names_script")
    ".incbin \"deploy/guest/cluster-names.sh\"\n.byte 0\n"
    SCRIPT("seed_cluster_script")
    ".incbin \"deploy/guest/cluster-head.sh\"\n"
    TEXT("mkdir -p /usr/local/share/violin/guest\\n")
    HERE_DOCUMENT("/usr/local/share/violin/guest/violin-cluster.py", "violin-cluster.py")
    ".incbin \"deploy/guest/cluster-start.sh\"\n.byte 0\n"
    SCRIPT("seed_agent_script")
    TEXT("if [ -e /usr/lib/violin-guest/violin-report ]; then # the package violin-guest\\n")
    TEXT("exec systemctl enable --now --no-block violin-freeze\\n")
    TEXT("fi\\n")
    TEXT("mkdir -p /usr/local/share/violin/guest\\n")
    HERE_DOCUMENT(REPORTER, "violin-report")
    TEXT("chmod 755 " REPORTER "\\n")
    TEXT("# The script stays only where the agent doesn't run.\\n")
    TEXT("base64 -d <<'END_OF_FILE' | gzip -d >" AGENT " && chmod 755 " AGENT " &&\\n")
    ".incbin \"violin-report.base64\"\n"
    TEXT("END_OF_FILE\\n")
    TEXT(AGENT " --help >/dev/null && mv " AGENT " " REPORTER " || rm -f " AGENT "\\n")
    TEXT("if [ -d /run/systemd/system ]; then\\n")
    HERE_DOCUMENT("/etc/systemd/system/violin-report.service", "violin-report.service")
    HERE_DOCUMENT("/etc/systemd/system/violin-freeze.service", "violin-freeze.service")
    TEXT("systemctl enable --now --no-block violin-report violin-freeze\\n")
    TEXT("elif command -v rc-update >/dev/null; then\\n")
    HERE_DOCUMENT("/etc/init.d/violin-report", "violin-report.openrc")
    HERE_DOCUMENT("/etc/init.d/violin-freeze", "violin-freeze.openrc")
    TEXT("for service in violin-report violin-freeze; do\\n")
    TEXT("chmod 755 /etc/init.d/$service\\n")
    TEXT("rc-update add $service\\n")
    TEXT("rc-service $service start\\n")
    TEXT("done\\n")
    TEXT("fi\\n")
    ".byte 0\n.previous\n");
extern const char seed_names_script[], seed_cluster_script[], seed_agent_script[];
/* clang-format on */

static bool read_network(const struct hv_description *d, struct provision_spec *s)
{
    const char *word = strstr(d->cmdline, SEED_WORD_ADDRESS);

    return word &&
           sscanf(word, SEED_WORD_ADDRESS "%3hhu.%3hhu.%3hhu.%3hhu/%2u", &s->net4[0], &s->net4[1],
                  &s->net4[2], &s->net4[3], &s->prefix) == 5 &&
           s->prefix >= 8 && s->prefix <= 28;
}

unsigned provision_given_address(const struct guest_record *g, uint8_t out[4])
{
    struct hv_description d;
    struct provision_spec s;
    if (!guest_described(g, &d) || !read_network(&d, &s))
        return 0;

    memcpy(out, s.net4, sizeof s.net4);
    return s.prefix;
}

static const char *format(uint32_t a, char out[SEED_ADDRESS])
{
    snprintf(out, SEED_ADDRESS, "%u.%u.%u.%u", a >> 24, a >> 16 & 255, a >> 8 & 255, a & 255);
    return out;
}

const char *seed_head_address(const struct hv_description *d, char out[SEED_ADDRESS])
{
    struct provision_spec s;

    return guest_has_fact(d->options, FACT_CLUSTER) && read_network(d, &s)
               ? format(provision_address(&s, 0), out)
               : NULL;
}

/* Of all guests that there can be, so that growing changes nothing. */
static void write_names(FILE *out, const struct hv_description *d, const struct provision_spec *s)
{
    uint32_t broadcast = provision_address(s, 0) | UINT32_MAX >> s->prefix;
    char cluster[HV_NAME_MAX], text[SEED_ADDRESS], *number;

    seed_host_name(d, cluster);
    if ((number = strrchr(cluster, '-')))
        *number = '\0';

    fprintf(out, "CLUSTER=%s\nNAMES='", cluster);
    if (seed_head_address(d, text))
        fprintf(out, "%s %s-head\n", text, cluster);
    for (unsigned n = 1; n <= PROVISION_GUESTS && provision_address(s, n) < broadcast; n++)
        fprintf(out, "%s %s-%u\n", format(provision_address(s, n), text), cluster, n);
    fprintf(out, "'\n%s", seed_names_script);
}

static void begin_part(FILE *out, const char *type, const char *name)
{
    fprintf(out,
            "\n--" BOUNDARY "\nContent-Type: text/%s\n"
            "Content-Disposition: attachment; filename=\"%s\"\n\n#!/bin/sh -e\n",
            type, name);
}

/* An environment's id is random, and no guest or LAN sees more than four of its bytes. So every
 * host of the environment can derive the key, and nobody on its Ethernet can. */
static void write_key(FILE *out, const struct hv_description *d)
{
    struct vi_id key;

    vi_id_hash(&key, "violin cluster's key", d->vifs[0].environment.b, VI_ID_SIZE, NULL, 0);
    fprintf(out, "KEY=%s\n", guest_has_fact(d->options, FACT_KEYED) ? ID_TEXT_OF(&key) : "");
}

static void write_cluster(FILE *out, const struct hv_description *d, const struct provision_spec *s)
{
    fputs("Content-Type: multipart/mixed; boundary=\"" BOUNDARY "\"\nMIME-Version: 1.0\n", out);
    begin_part(out, "cloud-boothook", "violin-cluster");
    write_names(out, d, s);
    write_key(out, d);
    fprintf(out, "ADDRESS=%u.%u.%u.%u/%u\n%s", s->net4[0], s->net4[1], s->net4[2], s->net4[3],
            s->prefix, seed_cluster_script);
    begin_part(out, "x-shellscript", "violin-report");
    fprintf(out, "%s\n--" BOUNDARY "--\n", seed_agent_script);
}

char *seed_vendor_data(const struct hv_description *d)
{
    struct provision_spec s;
    bool has_network = read_network(d, &s);
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (!out)
        return NULL;

    if (has_network && guest_has_fact(d->options, FACT_CLUSTER)) {
        write_cluster(out, d, &s);
    } else {
        fputs("#!/bin/sh -e\n", out);
        if (has_network && d->kept) /* a single guest has no nodes beside it */
            write_names(out, d, &s);
        fputs(seed_agent_script, out);
    }

    bool failed = ferror(out);
    if (!fclose(out) && !failed)
        return text;
    free(text);
    return NULL;
}
