/* Reads what Linux tells about its memory. A figure that a kernel lacks is 0. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "deploy/guest/agent/agent.h"
#include "peer/base/amount.h"

#define DMA_ZONE_KB (16 * 1024) /* it stays free for old devices */

static const char *figures_text(int fd, char *text, size_t cap)
{
    ssize_t n = pread(fd, text, cap - 1, 0);

    text[n > 0 ? n : 0] = '\0';
    return text;
}

const char *figures_file(const char *path, char *text, size_t cap)
{
    int fd = open(path, O_RDONLY);

    text[0] = '\0';
    if (fd >= 0) {
        (void)figures_text(fd, text, cap);
        close(fd);
    }
    return text;
}

uint64_t figures_number(const char *text, const char *key)
{
    const char *at = strstr(text, key);
    return at ? strtoull(at + strlen(key), NULL, 10) : 0;
}

uint64_t figures_page_kb(void)
{
    return (uint64_t)sysconf(_SC_PAGESIZE) / 1024;
}

uint64_t figures_refault_kb(const char *text)
{
    /* Linux before 5.9 has only the second name. */
    return figures_page_kb() * (figures_number(text, "\nworkingset_refault_file ") +
                                figures_number(text, "\nworkingset_refault "));
}

bool figures_booted_with(const char *parameter)
{
    char text[4096];
    return strstr(figures_file("/proc/cmdline", text, sizeof text), parameter) != NULL;
}

bool figures_open(struct figures *f)
{
    f->meminfo = open("/proc/meminfo", O_RDONLY);
    f->vmstat = open("/proc/vmstat", O_RDONLY);
    f->pressure = open("/proc/pressure/memory", O_RDONLY);
    f->io_pressure = open("/proc/pressure/io", O_RDONLY);
    f->min_free = open("/proc/sys/vm/min_free_kbytes", O_RDONLY);
    f->overcommit = open(OVERCOMMIT, O_RDONLY);
    return strstr(figures_text(f->meminfo, f->memory, sizeof f->memory), "MemAvailable:") != NULL;
}

void figures_look(struct figures *f, struct memory_look *look)
{
    const char *text = figures_text(f->meminfo, f->memory, sizeof f->memory);

    look->total_kb = figures_number(text, "MemTotal:");
    look->available_kb = vi_lesser(figures_number(text, "MemAvailable:"), look->total_kb);
}

static void read_counters(const struct figures *f, struct pressure *p)
{
    char text[16384];
    size_t len = 0;
    ssize_t n;

    while ((n = pread(f->vmstat, text + len, sizeof text - 1 - len, (off_t)len)) > 0)
        len += (size_t)n; /* it comes a page at a time */
    text[len] = '\0';

    p->read_kb = figures_number(text, "\npgpgin ");
    p->refault_kb = figures_refault_kb(text);
    p->swap_in_kb = figures_page_kb() * figures_number(text, "\npswpin ");
    p->kills = figures_number(text, "\noom_kill ");
    p->stall_ms = figures_number(figures_text(f->pressure, text, sizeof text), "total=") / 1000;
    p->io_stall_ms =
        figures_number(figures_text(f->io_pressure, text, sizeof text), "total=") / 1000;
}

void figures_report(const struct figures *f, struct hv_report *r)
{
    struct pressure *p = &r->pressure;
    char text[32];
    /* kswapd evicts cache until about so much is free. */
    uint64_t kept_kb =
        figures_number(figures_text(f->min_free, text, sizeof text), "") * 3 / 2 + DMA_ZONE_KB;

    r->swap_used_kb =
        vi_excess(figures_number(f->memory, "SwapTotal:"), figures_number(f->memory, "SwapFree:"));
    p->known = true;
    read_counters(f, p);
    /* With strict accounting, allocations would fail for any memory that it gave up. */
    if (figures_text(f->overcommit, text, sizeof text)[0] == '2')
        return;

    p->free_kb = vi_excess(figures_number(f->memory, "MemFree:"), kept_kb);
    p->active_kb = figures_number(f->memory, "Active(file):");
    p->cache_kb = p->active_kb + figures_number(f->memory, "Inactive(file):");
}
