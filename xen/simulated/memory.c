/* Real memory for simulated guests. See memory.h. What takes long is done when a guest is made or
 * its memory reserved, so that the time of a migration is Violin's and not the simulator's. */
#include "xen/simulated/memory.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"

#define DUMPS_MAX 16
#define PATH_SIZE 320
#define PARTS     64 /* of one writev() */

struct mapping {
    uint8_t *bytes;
    size_t size;
};

struct change {
    uint32_t frame;
    uint32_t dump; /* the one from which the page was written last */
};

struct sim_memory {
    struct sim_memory *next;
    struct vi_id guest;
    unsigned users; /* the hypervisor's list, and a transfer */
    char path[PATH_SIZE];
    struct mapping own;
    uint32_t pages;
    struct mapping dumps[DUMPS_MAX];
    unsigned n_dumps;
    struct change *changes; /* NULL until the dumps were compared */
    uint32_t n_changes, next_change;
    uv_work_t work;
};

/* ---- files ----------------------------------------------------------------------------------- */

/* Maps a file of whole pages. If size isn't 0, the file is made, or gets that size. */
static bool map_file(struct mapping *m, const char *path, bool writable, uint64_t size)
{
    int fd = open(path, (writable ? O_RDWR : O_RDONLY) | (size ? O_CREAT : 0) | O_CLOEXEC, 0600);
    void *bytes = MAP_FAILED;
    struct stat st;

    if (fd < 0)
        return false;

    if ((!size || !ftruncate(fd, (off_t)size)) && !fstat(fd, &st) && st.st_size % SIM_PAGE == 0 &&
        st.st_size / SIM_PAGE <= UINT32_MAX)
        bytes = mmap(NULL, (size_t)st.st_size, PROT_READ | (writable ? PROT_WRITE : 0), MAP_SHARED,
                     fd, 0);
    close(fd);
    if (bytes == MAP_FAILED)
        return false;

    *m = (struct mapping){bytes, (size_t)st.st_size};
    return true;
}

static void memory_path(const struct sim *s, const struct vi_id *guest, char out[PATH_SIZE])
{
    snprintf(out, PATH_SIZE, "%s/guests/%s.memory", s->dir, UUID_TEXT_OF(guest));
}

static bool map_dump(const struct sim *s, const char *name, unsigned number, struct mapping *out)
{
    return map_file(out, PATH_OF("%s/dumps/%s/%u", s->dir, name, number), false, 0);
}

static void unmap_all(uv_work_t *work)
{
    struct sim_memory *m = work->data;

    munmap(m->own.bytes, m->own.size);
    for (unsigned i = 0; i < m->n_dumps; i++)
        munmap(m->dumps[i].bytes, m->dumps[i].size);
}

static void unmapped(uv_work_t *work, int status)
{
    struct sim_memory *m = work->data;
    (void)status;

    free(m->changes);
    free(m);
}

/* A worker thread unmaps, which would hold the loop up just when a handover ends. */
static void release(struct sim *s, struct sim_memory *m)
{
    m->work.data = m;
    if (--m->users == 0)
        uv_queue_work(s->loop, &m->work, unmap_all, unmapped);
}

static struct sim_memory **find(struct sim *s, const struct vi_id *guest)
{
    struct sim_memory **at = &s->memories;

    while (*at && !vi_id_equal(&(*at)->guest, guest))
        at = &(*at)->next;
    return at;
}

/* The guest's memory, if it is open already. Otherwise size is as for map_file(). */
static struct sim_memory *open_memory(struct sim *s, const struct vi_id *guest, uint64_t size)
{
    struct sim_memory **at = find(s, guest), *m = *at;
    if (m)
        return m;

    m = calloc(1, sizeof *m);
    if (!m)
        return NULL;

    memory_path(s, guest, m->path);
    if (!map_file(&m->own, m->path, true, size / SIM_PAGE * SIM_PAGE)) {
        free(m);
        return NULL;
    }

    m->guest = *guest;
    m->users = 1;
    m->pages = (uint32_t)(m->own.size / SIM_PAGE);
    return *at = m;
}

static void close_memory(struct sim *s, struct sim_memory **at)
{
    struct sim_memory *m = *at;

    *at = m->next;
    release(s, m);
}

void sim_memory_drop(struct sim *s, const struct vi_id *guest)
{
    struct sim_memory **at = find(s, guest);
    char path[PATH_SIZE];

    memory_path(s, guest, path);
    unlink(path);
    if (*at)
        close_memory(s, at);
}

void sim_memory_close_all(struct sim *s)
{
    while (s->memories)
        close_memory(s, &s->memories);
}

/* ---- changes --------------------------------------------------------------------------------- */

static uint8_t *page_of(const struct mapping *m, uint32_t frame)
{
    return m->bytes + (size_t)frame * SIM_PAGE;
}

static bool differs(const struct mapping *a, const struct mapping *b, uint32_t frame)
{
    return memcmp(page_of(a, frame), page_of(b, frame), SIM_PAGE) != 0;
}

/* Lists the pages that the guest writes to. On a host that lacks its dumps there are none. */
static bool find_changes(const struct sim *s, struct sim_memory *m, const char *name)
{
    if (m->changes)
        return true;
    m->changes = calloc(m->pages, sizeof *m->changes);
    if (!m->changes)
        return false;

    bool fit = true;
    while (m->n_dumps < DUMPS_MAX && map_dump(s, name, m->n_dumps, &m->dumps[m->n_dumps]))
        fit &= m->dumps[m->n_dumps++].size == (size_t)m->pages * SIM_PAGE;

    for (uint32_t frame = 0; fit && frame < m->pages; frame++) {
        unsigned i = 1;

        while (i < m->n_dumps && !differs(&m->dumps[0], &m->dumps[i], frame))
            i++;
        if (i < m->n_dumps)
            m->changes[m->n_changes++].frame = frame;
    }
    return fit;
}

static void write_page(struct sim_memory *m, struct change *c)
{
    for (unsigned tries = 0; tries < m->n_dumps; tries++) {
        c->dump = (c->dump + 1) % m->n_dumps;
        if (differs(&m->dumps[c->dump], &m->own, c->frame))
            break;
    }
    memcpy(page_of(&m->own, c->frame), page_of(&m->dumps[c->dump], c->frame), SIM_PAGE);
}

int sim_memory_create(struct sim *s, const struct sim_guest *g, char *why, size_t why_size)
{
    const char *name = g->cfg.dumps;
    struct sim_memory *m = NULL;
    struct mapping first;

    if (!name[0])
        return 0;

    sim_memory_drop(s, &g->cfg.uuid);
    if (map_dump(s, name, 0, &first)) {
        if (first.size <= g->cfg.max_kb * 1024 && (m = open_memory(s, &g->cfg.uuid, first.size)))
            memcpy(m->own.bytes, first.bytes, first.size);
        munmap(first.bytes, first.size);
    }
    if (m && find_changes(s, m, name))
        return 0;

    sim_memory_drop(s, &g->cfg.uuid);
    snprintf(why, why_size,
             "dumps/%s/ needs files 0, 1 and so on of equal size, in whole pages, up to maxmem",
             name);
    return VI_EINVAL;
}

int sim_memory_reserve(struct sim *s, const struct vi_id *guest, uint64_t kb)
{
    if (sim_model_by_uuid(s->model, guest) || *find(s, guest))
        return VI_EEXIST;

    struct sim_memory *m = open_memory(s, guest, kb * 1024);
    if (!m)
        return VI_EIO;

    memset(m->own.bytes, 0xa5, m->own.size); /* not zeros: a page that is left out must show */
    return 0;
}

/* ---- transfers ------------------------------------------------------------------------------- */

static struct sim_transfer *transfer_new(struct sim_memory *m)
{
    struct sim_transfer *x = m ? calloc(1, sizeof *x) : NULL;

    if (x) {
        x->memory = m;
        m->users++;
    }
    return x;
}

struct sim_transfer *sim_transfer_out(struct sim *s, const struct sim_guest *g, size_t *len)
{
    struct sim_memory *m = open_memory(s, &g->cfg.uuid, 0);
    struct sim_transfer *x = m && find_changes(s, m, g->cfg.dumps) ? transfer_new(m) : NULL;

    if (x) {
        x->bytes = (uint64_t)m->pages * SIM_PAGE;
        x->changing = (uint64_t)m->n_changes * SIM_PAGE;
        *len = sim_writer_begin(&x->writer, m->own.bytes);
    }
    return x;
}

struct sim_transfer *sim_transfer_in(struct sim *s, const struct hv_description *d)
{
    if (sim_model_by_uuid(s->model, &d->uuid))
        return NULL;

    struct sim_transfer *x = transfer_new(open_memory(s, &d->uuid, d->max_kb * 1024));
    if (x)
        sim_reader_init(&x->reader, x->memory->own.bytes, x->memory->pages);
    return x;
}

uint64_t sim_transfer_pages(struct sim_transfer *x, uint64_t left, size_t *len)
{
    struct sim_memory *m = x->memory;
    uint64_t wanted = (left + SIM_PAGE - 1) / SIM_PAGE;
    uint32_t frames[SIM_RECORD_PAGES], n = 0;

    if (wanted > SIM_RECORD_PAGES)
        wanted = SIM_RECORD_PAGES;

    if (x->first_round < m->pages) {
        while (n < wanted && x->first_round < m->pages)
            frames[n++] = x->first_round++;
    } else {
        if (m->next_change == m->n_changes)
            m->next_change = 0;
        for (; n < wanted && m->next_change < m->n_changes; m->next_change++) {
            write_page(m, &m->changes[m->next_change]);
            frames[n++] = m->changes[m->next_change].frame;
        }
    }

    *len = n ? sim_writer_pages(&x->writer, frames, n) : 0;
    return (uint64_t)n * SIM_PAGE;
}

ssize_t sim_transfer_write(const struct sim_transfer *x, int fd, size_t at)
{
    struct iovec parts[PARTS];

    return writev(fd, parts, sim_writer_parts(&x->writer, at, parts, PARTS));
}

int sim_transfer_arrived(struct sim_transfer *x)
{
    struct sim_memory *m = x->memory;

    m->pages = (uint32_t)x->reader.top;
    return m->pages && !truncate(m->path, (off_t)m->pages * SIM_PAGE) ? 0 : VI_EIO;
}

void sim_transfer_free(struct sim *s, struct sim_transfer *x)
{
    struct sim_memory *m = x ? x->memory : NULL;
    if (!m)
        return;

    if (*find(s, &m->guest) == m && !sim_model_by_uuid(s->model, &m->guest))
        sim_memory_drop(s, &m->guest);
    release(s, m);
    free(x);
}
