/* Image files in the cache folder and in image-dirs: see store.h. */
#include "peer/daemon/images/store.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/log.h"
#include "peer/base/system/folder.h"
#include "peer/daemon/images/digest.h"

#define FILE_OF(folder, hash, before, after)                                                       \
    PATH_OF("%s/%s%s%s", folder, before, HASH_TEXT_OF(hash), after)

static void say(char *why, size_t cap, const char *what)
{
    snprintf(why, cap, "%s: %s", what, strerror(errno));
}

int image_store_open(const char *folder, char *why, size_t cap)
{
    struct stat st;
    if ((mkdir(folder, 0755) && errno != EEXIST) || stat(folder, &st) || !S_ISDIR(st.st_mode) ||
        access(folder, W_OK))
        return vi_fail(VI_EIO, why, cap, "image-cache: %s: %s", folder,
                       errno ? strerror(errno) : "is no folder");
    return 0;
}

/* ---- reading and writing ---- */

static uint8_t *read_manifest(const char *folder, const uint8_t hash[IMAGE_HASH], size_t *len)
{
    uint8_t *m = file_load(FILE_OF(folder, hash, ".", ".manifest"), IMAGE_MANIFEST_MAX, len);
    uint64_t size;
    if (m && !image_manifest_check(m, *len, &size))
        return m;

    free(m);
    return NULL;
}

/* Writes a complete manifest or none. It isn't synced to the disk, since it can be made again from
 * the image. */
static int write_manifest(const char *folder, const uint8_t hash[IMAGE_HASH], const uint8_t *m,
                          size_t len)
{
    return file_replace(FILE_OF(folder, hash, ".", ".manifest"), m, len, FILE_PUBLIC);
}

/* Reads a whole file of this size and computes its hash, and those of its chunks in the manifest m.
 */
static int read_through(int fd, uint64_t size, uint8_t hash[IMAGE_HASH], uint8_t *m,
                        struct image_progress *p)
{
    crypto_generichash_state st;
    uint8_t *buf = malloc(IMAGE_CHUNK);
    int err = buf ? 0 : VI_ENOMEM;
    crypto_generichash_init(&st, NULL, 0, IMAGE_HASH);
    for (uint32_t c = 0; !err && c < image_chunks(size); c++) {
        uint32_t len = image_chunk_len(size, c);
        err = file_read_all_at(fd, buf, len, (uint64_t)c << IMAGE_CHUNK_SHIFT) ? 0 : VI_EIO;
        if (err)
            break;
        crypto_generichash_update(&st, buf, len);
        image_hash(buf, len, image_manifest_chunk(m, c));
        if (p)
            p->done += len;
        if (p && p->stop)
            err = VI_ECANCELED;
    }
    crypto_generichash_final(&st, hash, IMAGE_HASH);
    free(buf);
    return err;
}

/* ---- one file ---- */

static void remember(struct image_file *f, const struct stat *st)
{
    f->size = (uint64_t)st->st_size;
    f->inode = st->st_ino;
    f->links = st->st_nlink;
    f->mtime = (int64_t)st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec;
    f->ctime = (int64_t)st->st_ctim.tv_sec * 1000000000 + st->st_ctim.tv_nsec;
}

/* The agent gives a file a second name (xen/anchors.h), which sets its time of change. A
 * record from the store doesn't know how many names there were: its `links` is 0. */
static bool unchanged(const struct image_file *f, const struct stat *st)
{
    struct image_file now = {0};
    remember(&now, st);
    return now.size == f->size && now.inode == f->inode && now.mtime == f->mtime &&
           (now.ctime == f->ctime || (f->links && now.links != f->links));
}

/* Reads a file and fills in its hash, its manifest's hash, and what later shows whether it has
 * changed. Writes the manifest into the cache folder. Returns VI_EAGAIN if somebody is writing to
 * the file. */
static int look_at(const char *folder, int fd, struct image_file *f, struct image_progress *p)
{
    struct stat st, after;
    uint8_t *m;
    size_t len;
    int err = VI_EIO;
    if (fstat(fd, &st) || !S_ISREG(st.st_mode) || st.st_size <= 0 ||
        (uint64_t)st.st_size > IMAGE_SIZE_MAX)
        return VI_EINVAL;
    remember(f, &st);
    if (p) {
        p->of = f->size;
        p->done = 0;
    }
    len = image_manifest_len(f->size);
    m = malloc(len);
    if (!m)
        return VI_ENOMEM;
    image_manifest_begin(m, f->size);
    err = read_through(fd, f->size, f->hash, m, p);
    if (!err && (fstat(fd, &after) || !unchanged(f, &after)))
        err = VI_EAGAIN;
    image_hash(m, len, f->manifest);
    if (!err)
        err = write_manifest(folder, f->hash, m, len);
    free(m);
    return err;
}

uint8_t *image_store_manifest(const char *folder, const struct image_file *f, size_t *len,
                              struct image_progress *p)
{
    uint8_t *m = read_manifest(folder, f->hash, len), hash[IMAGE_HASH];
    struct image_file again = *f;
    int fd;
    if (m) {
        image_hash(m, *len, hash);
        if (!memcmp(hash, f->manifest, IMAGE_HASH))
            return m;
        free(m);
    }
    fd = open(f->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return NULL;
    if (look_at(folder, fd, &again, p) == 0 && !memcmp(again.hash, f->hash, IMAGE_HASH))
        m = read_manifest(folder, f->hash, len);
    else
        m = NULL;
    close(fd);
    return m;
}

/* ---- looking through the folders ---- */

struct scan {
    const char *folder;
    const struct image_file *known;
    unsigned n_known, n;
    struct image_file *out;
    struct image_progress *p;
};

static const struct image_file *known_file(const struct scan *s, const char *path)
{
    for (unsigned i = 0; i < s->n_known; i++)
        if (!strcmp(s->known[i].path, path))
            return &s->known[i];
    return NULL;
}

static struct image_file *have(const struct scan *s, const uint8_t hash[IMAGE_HASH])
{
    for (unsigned i = 0; i < s->n; i++)
        if (!memcmp(s->out[i].hash, hash, IMAGE_HASH))
            return &s->out[i];
    return NULL;
}

/* Files in image-dirs have their own names. */
static void name_it(struct image_file *f, struct image_file *twin)
{
    const char *name = strrchr(f->path, '/') + 1;
    if (!image_name_valid(name))
        return;
    if (twin)
        (void)image_add_name(twin, twin->twins, name);
    else
        snprintf(f->name, sizeof f->name, "%s", name);
}

/* Adds a file to the list. One that is empty, can't be read, or has too long a path is ignored.
 * want: the hash that a file in the cache must have, since that is its name; NULL for a file in
 * image-dirs. */
static void scan_file(struct scan *s, const char *path, const uint8_t *want)
{
    const struct image_file *k = known_file(s, path);
    struct image_file f = {.cached = want != NULL, .added = false}, *twin;
    struct stat st;
    size_t len = strlen(path);
    int fd = s->n < IMAGE_FILES_MAX && len < sizeof f.path
                 ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)
                 : -1;
    if (fd < 0)
        return;
    if (k)
        f = *k;
    memcpy(f.path, path, len + 1);
    f.cached = want != NULL;
    f.twins[0] = '\0';
    if (fstat(fd, &st) || !S_ISREG(st.st_mode) ||
        ((!k || !unchanged(k, &st)) && look_at(s->folder, fd, &f, s->p))) {
        close(fd);
        return;
    }
    if (k && unchanged(k, &st))
        remember(&f, &st);
    close(fd);
    if (want && memcmp(want, f.hash, IMAGE_HASH)) {
        vi_log(VI_LOG_WARN, "image",
               "%s doesn't have the hash that is its name: it is damaged, and is removed", path);
        unlink(path);
        return;
    }
    twin = have(s, f.hash);
    if (!want)
        name_it(&f, twin);
    if (!twin) {
        if (!f.used)
            f.used = vi_clock_wall();
        s->out[s->n++] = f;
    }
}

static bool is_old(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0 &&
           vi_clock_wall() / VI_SEC - st.st_mtim.tv_sec > IMAGE_STALE / VI_SEC;
}

/* Looks at a file that begins with a dot. It removes stale ones, and lists unfinished downloads. A
 * manifest is removed together with its image or download. */
static void scan_hidden(const char *folder, const char *name, uint8_t parts[][IMAGE_HASH],
                        unsigned *n_parts)
{
    char hex[IMAGE_HASH_TEXT];
    uint8_t hash[IMAGE_HASH];
    const char *path = PATH_OF("%s/%s", folder, name);
    if (!strncmp(name, ".add-", 5)) {
        if (is_old(path))
            unlink(path);
        return;
    }
    snprintf(hex, sizeof hex, "%s", name + 1);
    if (strlen(name) < IMAGE_HASH_TEXT || strcmp(name + IMAGE_HASH_TEXT, ".part") ||
        image_hash_parse(hash, hex))
        return;
    if (is_old(path))
        image_part_remove(folder, hash);
    else if (*n_parts < IMAGE_PARTS_MAX)
        memcpy(parts[(*n_parts)++], hash, IMAGE_HASH);
}

static void scan_folder(struct scan *s, const char *folder, bool cache, uint8_t parts[][IMAGE_HASH],
                        unsigned *n_parts)
{
    char base[PATH_MAX];
    uint8_t hash[IMAGE_HASH];
    if (!realpath(folder, base))
        return;

    EACH_NAME (f, base) {
        const char *path = PATH_OF("%s/%s", cache ? folder : base, f.name);

        if (f.name[0] == '.' && cache)
            scan_hidden(folder, f.name, parts, n_parts);
        else if (f.name[0] != '.' && strlen(path) < IMAGE_PATH_MAX &&
                 (!cache || image_hash_parse(hash, f.name) == 0))
            scan_file(s, path, cache ? hash : NULL);
    }
}

unsigned image_store_scan(const char *folder, const char *const *dirs, unsigned n_dirs,
                          const struct image_file *known, unsigned n_known, struct image_file *out,
                          uint8_t parts[][IMAGE_HASH], unsigned *n_parts, struct image_progress *p)
{
    struct scan s = {.folder = folder, .known = known, .n_known = n_known, .out = out, .p = p};
    *n_parts = 0;
    scan_folder(&s, folder, true, parts, n_parts);
    for (unsigned i = 0; i < n_dirs; i++)
        scan_folder(&s, dirs[i], false, NULL, NULL);
    return s.n;
}

/* ---- a new image ---- */

/* Renames a file, and returns when its content and its new name are on the disk. */
static int settle(const char *folder, int fd, const char *from, const char *to)
{
    int dir = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), err = VI_EIO;
    if (dir >= 0 && !fchmod(fd, 0444) && !fsync(fd) && !rename(from, to) && !fsync(dir))
        err = 0;
    file_close(dir);
    return err;
}

int image_store_take(const char *folder, const char *file, struct image_file *f,
                     struct image_progress *p)
{
    struct stat st;
    int fd, err;
    const char *path = PATH_OF("%s/%s", folder, file);
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return VI_ENOTFOUND;
    err = look_at(folder, fd, f, p);
    if (!err) {
        const char *to = FILE_OF(folder, f->hash, "", "");

        err = settle(folder, fd, path, to);
        snprintf(f->path, sizeof f->path, "%.*s", (int)sizeof f->path - 1, to);
        f->cached = true;
        f->used = vi_clock_wall();
        if (!err && !fstat(fd, &st))
            remember(f, &st); /* rename and chmod changed it */
    }
    close(fd);
    if (err)
        unlink(path);
    return err;
}

static int open_regular(const char *path, struct stat *st, char *why, size_t cap)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd >= 0 && !fstat(fd, st) && S_ISREG(st->st_mode))
        return fd;
    snprintf(why, cap, "%s", fd < 0 ? strerror(errno) : "it is no regular file");
    file_close(fd);
    return -1;
}

int image_store_size(const char *path, uint64_t *size, char *why, size_t cap)
{
    struct stat st;
    int fd = open_regular(path, &st, why, cap);
    if (fd < 0)
        return VI_EIO;
    *size = (uint64_t)st.st_size;
    close(fd);
    return 0;
}

static bool copy_bytes(int from, int to, uint64_t size, struct image_progress *p)
{
    uint8_t *chunk = malloc(IMAGE_CHUNK);
    bool good = chunk != NULL;
    for (uint64_t at = 0; good && at < size; at += IMAGE_CHUNK) {
        size_t n = size - at < IMAGE_CHUNK ? (size_t)(size - at) : IMAGE_CHUNK;
        good = !p->stop && file_read_all(from, chunk, n) && file_write_all(to, chunk, n);
    }
    free(chunk);
    return good;
}

int image_store_copy(const char *folder, const char *path, uint64_t size, struct image_file *f,
                     struct image_progress *p, char *why, size_t cap)
{
    static const char name[] = ".add-of-a-guest";
    struct stat st;
    int from = open_regular(path, &st, why, cap), to, err = VI_EIO;
    if (from < 0)
        return VI_EIO;

    const char *copy = PATH_OF("%s/%s", folder, name);
    unlink(copy);
    to = open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (to < 0 || !copy_bytes(from, to, size, p))
        say(why, cap, "copying it failed");
    else if ((err = image_store_take(folder, name, f, p)))
        snprintf(why, cap, "%s", vi_strerror(err));

    if (err)
        unlink(copy);
    file_close(to);
    close(from);
    return err;
}

/* ---- unfinished downloads ---- */

/* Does the chunk lie in a hole of the sparse file, so that it was never written? */
static bool in_hole(int fd, uint64_t at, uint32_t len)
{
    off_t data = lseek(fd, (off_t)at, SEEK_DATA);
    return data < 0 ? errno == ENXIO : (uint64_t)data >= at + len;
}

static int find_kept(const struct image_part *part, const uint8_t *manifest, uint64_t size,
                     uint8_t *kept)
{
    uint8_t *buf = malloc(IMAGE_CHUNK);
    if (!buf)
        return VI_ENOMEM;
    for (uint32_t c = 0; c < image_chunks(size); c++) {
        uint64_t at = (uint64_t)c << IMAGE_CHUNK_SHIFT;
        uint32_t len = image_chunk_len(size, c);
        kept[c] = !in_hole(part->fd, at, len) && file_read_all_at(part->fd, buf, len, at) &&
                  image_chunk_good(manifest, c, buf, len);
        if (kept[c])
            image_digest_add(part->digest, c, buf);
    }
    free(buf);
    return 0;
}

int image_part_open(struct image_part *part, const char *folder, const uint8_t hash[IMAGE_HASH],
                    const uint8_t *manifest, size_t len, uint8_t *kept, char *why, size_t cap)
{
    uint64_t size;
    int fd;
    const char *path = FILE_OF(folder, hash, ".", ".part");
    if (image_manifest_check(manifest, len, &size))
        return VI_EPROTO;
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
    if (fd < 0 || ftruncate(fd, (off_t)size) || write_manifest(folder, hash, manifest, len)) {
        say(why, cap, path);
        file_close(fd);
        return VI_EIO;
    }
    *part = (struct image_part){.fd = fd, .digest = image_digest_new(fd, size)};
    if (!part->digest)
        close(fd);
    else if (!find_kept(part, manifest, size, kept))
        return 0;
    snprintf(why, cap, "out of memory");
    image_part_close(part);
    return VI_ENOMEM;
}

void image_part_close(struct image_part *part)
{
    if (part->digest)
        close(part->fd);
    image_digest_free(part->digest);
    *part = (struct image_part){0};
}

int image_part_put(const struct image_part *part, const uint8_t *manifest, uint32_t chunk,
                   const uint8_t *data, size_t len, char *why, size_t cap)
{
    if (!image_chunk_good(manifest, chunk, data, len))
        return VI_EAUTH;
    if (file_write_all_at(part->fd, data, len, (uint64_t)chunk << IMAGE_CHUNK_SHIFT)) {
        image_digest_add(part->digest, chunk, data);
        return 0;
    }
    say(why, cap, "image-cache");
    return VI_EIO;
}

int image_part_finish(const struct image_part *part, const char *folder,
                      const uint8_t hash[IMAGE_HASH], struct image_file *f, char *why, size_t cap)
{
    uint8_t is[IMAGE_HASH], *m;
    struct stat st;
    size_t len;
    int err = image_digest_finish(part->digest, is);
    if (!err && memcmp(is, hash, IMAGE_HASH))
        return VI_EAUTH;
    const char *path = FILE_OF(folder, hash, ".", ".part");
    const char *to = FILE_OF(folder, hash, "", "");
    if (!err)
        err = settle(folder, part->fd, path, to);
    if (err || fstat(part->fd, &st)) {
        say(why, cap, path);
        return VI_EIO;
    }
    memset(f, 0, sizeof *f);
    memcpy(f->hash, hash, IMAGE_HASH);
    f->cached = true;
    f->used = vi_clock_wall();
    snprintf(f->path, sizeof f->path, "%.*s", (int)sizeof f->path - 1, to);
    remember(f, &st);
    m = read_manifest(folder, hash, &len);
    if (m)
        image_hash(m, len, f->manifest);
    free(m);
    return 0;
}

void image_part_remove(const char *folder, const uint8_t hash[IMAGE_HASH])
{
    unlink(FILE_OF(folder, hash, ".", ".part"));
    if (access(FILE_OF(folder, hash, "", ""), F_OK) == 0)
        return; /* its manifest stays */
    unlink(FILE_OF(folder, hash, ".", ".manifest"));
}

/* ---- room ---- */

int image_store_free(const char *folder, uint64_t *bytes)
{
    struct statvfs v;
    if (statvfs(folder, &v))
        return VI_EIO;
    *bytes = (uint64_t)v.f_bavail * v.f_frsize;
    return 0;
}

uint64_t image_store_used(const char *folder, const uint8_t but[IMAGE_HASH])
{
    const char *part = FILE_OF(folder, but, ".", ".part");
    uint64_t n = 0;
    struct stat st;

    EACH_NAME (f, folder) {
        const char *path = PATH_OF("%s/%s", folder, f.name);

        if (strcmp(path, part) && lstat(path, &st) == 0 && S_ISREG(st.st_mode))
            n += (uint64_t)st.st_blocks * 512;
    }
    return n;
}

int image_store_choose(const struct image_file *files, unsigned n_files, const bool *keep,
                       uint64_t bytes, uint64_t used, uint64_t most, uint64_t available,
                       uint64_t spare, unsigned *out, unsigned *n)
{
    bool gone[IMAGE_FILES_MAX] = {false};
    uint64_t freed = 0;
    *n = 0;
    while (used - freed + bytes > most || available + freed < bytes + spare) {
        unsigned oldest = n_files;
        for (unsigned i = 0; i < n_files; i++)
            if (!gone[i] && !keep[i] && (oldest == n_files || files[i].used < files[oldest].used))
                oldest = i;
        if (oldest == n_files)
            return VI_EFULL;
        gone[oldest] = true;
        freed += files[oldest].size < used - freed ? files[oldest].size : used - freed;
        out[(*n)++] = oldest;
    }
    return 0;
}

int image_store_remove(const char *folder, const uint8_t hash[IMAGE_HASH])
{
    if (unlink(FILE_OF(folder, hash, "", "")))
        return errno == ENOENT ? VI_ENOTFOUND : VI_EIO;
    image_part_remove(folder, hash);
    return 0;
}
