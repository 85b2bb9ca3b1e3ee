/* The simulated hypervisor's folder. See simulated.h for what is in it. */
#include "xen/simulated/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/rng.h"
#include "peer/base/system/folder.h"

#define PATH_SIZE 320

/* The first line; VI_ENOTFOUND if there is no file. */
static int read_line(const char *path, char *line, size_t cap)
{
    if (!file_read_text(path, line, cap))
        return errno == ENOENT ? VI_ENOTFOUND : VI_EIO;
    int err = line[0] ? 0 : VI_EPROTO;
    line[strcspn(line, "\r\n")] = '\0';
    return err;
}

int sim_store_boot_id(const char *dir, struct vi_id *id)
{
    char line[64];
    int err = read_line(PATH_OF("%s/boot_id", dir), line, sizeof line);
    return err ? err : vi_id_parse(id, line);
}

int sim_store_new_boot_id(const char *dir, struct vi_id *id)
{
    char text[VI_ID_TEXT + 1];
    struct vi_rng rng;
    vi_rng_seed_from_kernel(&rng);
    vi_rng_id(&rng, id);
    snprintf(text, sizeof text, "%s\n", ID_TEXT_OF(id));
    return file_replace(PATH_OF("%s/boot_id", dir), text, strlen(text), FILE_PUBLIC);
}

static bool take_word(const char *w, struct sim_store_host *out)
{
    unsigned n, minor;
    if (sscanf(w, "cpus=%u", &n) == 1 && n >= 1 && n <= 1024)
        out->host.cpus = n;
    else if (sscanf(w, "sockets=%u", &n) == 1 && n <= 16)
        out->host.sockets = n;
    else if (sscanf(w, "threads=%u", &n) == 1 && n <= 4)
        out->host.threads = n;
    else if (sscanf(w, "pool=%u", &n) == 1)
        out->host.pool = n;
    else if (!strcmp(w, "sched=null"))
        out->host.has_null_scheduler = true;
    else if (!strcmp(w, "tables"))
        out->host.needs_tables = true;
    else if (sscanf(w, "memory=%u", &n) == 1 && n >= 64)
        out->host.total_kb = (uint64_t)n * 1024;
    else if (sscanf(w, "dom0=%u", &n) == 1)
        out->host.dom0_kb = (uint64_t)n * 1024;
    else if (sscanf(w, "dom0-load=%u", &n) == 1)
        out->host.dom0_pct = n;
    else if (sscanf(w, "mhz=%u", &n) == 1)
        out->host.cpu_mhz = n;
    else if (sscanf(w, "stream=%u", &n) == 1 && n <= 65536)
        out->stream_max_kb = (uint64_t)n * 1024;
    else if (sscanf(w, "xen=%u.%u", &n, &minor) == 2 && n < 256 && minor < 256)
        out->host.xen = n << 8 | minor;
    else if (sscanf(w, "generation=%u", &n) == 1 && n <= 2)
        out->host.generation = n;
    else if (sscanf(w, "tsc=%u", &n) == 1 && n <= 10000)
        out->host.tsc_khz = n * 1000;
    else if (sscanf(w, "uplink=%u", &n) == 1 && n <= SIM_IO_MOST)
        out->host.uplink_mib_s = n;
    else if (sscanf(w, "disk=%u", &n) == 1 && n <= SIM_IO_MOST)
        out->host.disk_mib_s = n;
    else if (sscanf(w, "late=%u", &n) == 1 && n <= 60000)
        out->late = n * VI_MSEC;
    else if (sscanf(w, "scan=%u", &n) == 1)
        out->scan_mib_s = n;
    else if (sscanf(w, "save=%u", &n) == 1 && n >= 1)
        out->save_mib_s = n;
    else if (!strcmp(w, "shadow"))
        out->shadow = true;
    else if (!strcmp(w, "no-hook"))
        out->no_hook = true;
    else if (!strcmp(w, "no-dom0-mem"))
        out->host.no_dom0_mem = true;
    else if (!strncmp(w, "netns=", 6) && sim_name_ok(w + 6) &&
             strlen(w + 6) < sizeof out->netns_prefix)
        snprintf(out->netns_prefix, sizeof out->netns_prefix, "%s", w + 6);
    else
        return false;
    return true;
}

/* Reads host.conf: words `key=value` on any number of lines. `#` begins a comment. */
static int read_host(const char *path, struct sim_store_host *out, char *why, size_t why_size)
{
    char line[256];
    FILE *f = fopen(path, "re");
    if (!f)
        return 0; /* keeps the defaults */
    int err = 0;
    while (!err && fgets(line, sizeof line, f)) {
        char *save = NULL;
        line[strcspn(line, "#\r\n")] = '\0';
        for (char *w = strtok_r(line, " \t", &save); w && !err; w = strtok_r(NULL, " \t", &save)) {
            if (!take_word(w, out))
                err = vi_fail(
                    VI_EINVAL, why, why_size,
                    "%s: `%.32s` isn't valid: write for example cpus=2 memory=2048 dom0=256", path,
                    w);
        }
    }
    fclose(f);
    if (!err && out->host.dom0_kb >= out->host.total_kb) {
        err = vi_fail(VI_EINVAL, why, why_size, "%s: dom0 must be less than memory", path);
    }
    return err;
}

int sim_store_open(const char *dir, struct sim_store_host *out, char *why, size_t why_size)
{
    char path[PATH_SIZE];
    memset(out, 0, sizeof *out);
    out->host.cpus = 2;
    out->host.cpu_mhz = 2400;
    out->host.dom0_pct = 2;
    out->host.total_kb = 2048 * 1024;
    out->host.dom0_kb = 256 * 1024;
    out->save_mib_s = 500;
    out->stream_max_kb = 8 * 1024;
    snprintf(path, sizeof path, "%s/guests", dir);
    if ((mkdir(dir, 0700) && errno != EEXIST) || (mkdir(path, 0700) && errno != EEXIST))
        return vi_fail(VI_EIO, why, why_size, "can't make %s: %s", path, strerror(errno));
    snprintf(path, sizeof path, "%s/host.conf", dir);
    int err = read_host(path, out, why, why_size);
    if (err)
        return err;
    snprintf(path, sizeof path, "%s/boot_id", dir);
    if (sim_store_boot_id(dir, &out->host.boot_id) == 0)
        return 0;
    err = sim_store_new_boot_id(dir, &out->host.boot_id);
    if (err)
        snprintf(why, why_size, "can't write %s: %s", path, strerror(errno));
    return err;
}

void sim_store_load(const char *dir, struct sim_model *m)
{
    char line[SIM_TEXT_MAX], why[SIM_DETAIL];

    EACH_NAME (f, PATH_OF("%s/guests", dir)) {
        const char *path = PATH_OF("%s/guests/%s", dir, f.name);
        struct sim_guest g;
        if (strchr(f.name, '.'))
            continue;

        sim_text_defaults(&g);
        int err = read_line(path, line, sizeof line);
        if (!err)
            err = sim_text_read(&g, line, why, sizeof why);
        g.report.present = false;
        if (!err)
            err = sim_model_put(m, &g);
        if (err)
            vi_log(VI_LOG_WARN, "simulated", "%s: not a guest (%s); left alone", path,
                   vi_strerror(err));
    }
}

#define GUEST_PATH(dir, uuid) PATH_OF("%s/guests/%s", dir, UUID_TEXT_OF(uuid))
#define OFFER_PATH(dir, uuid) PATH_OF("%s/guests/%s.offer", dir, UUID_TEXT_OF(uuid))

int sim_store_save(const char *dir, const struct sim_guest *g)
{
    char line[SIM_TEXT_MAX];
    int n = sim_text_write(g, line, sizeof line - 1);
    if (n < 0)
        return n;
    line[n] = '\n';
    line[n + 1] = '\0';
    return file_replace(GUEST_PATH(dir, &g->cfg.uuid), line, strlen(line), FILE_PUBLIC);
}

void sim_store_offer(const char *dir, const struct vi_id *uuid, char text[MEMORY_OFFER_MAX])
{
    (void)file_read_text(OFFER_PATH(dir, uuid), text, MEMORY_OFFER_MAX);
}

int sim_store_save_offer(const char *dir, const struct vi_id *uuid, const char *text)
{
    return file_replace(OFFER_PATH(dir, uuid), text, strlen(text), FILE_PUBLIC);
}

void sim_store_remove(const char *dir, const struct vi_id *uuid)
{
    unlink(GUEST_PATH(dir, uuid));
    unlink(OFFER_PATH(dir, uuid));
}
