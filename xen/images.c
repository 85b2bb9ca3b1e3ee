/* The image folders. See images.h.
 *
 * One mutex allows only one refresh at a time. Another protects the table and is held only for
 * moments, so that the loop's thread can look up images while a worker thread reads gigabytes. */
#include "xen/images.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "xen/anchors.h"
#include "xen/walk.h"

#define LOOSE_MOST ((off_t)64 << 30) /* no host fetches a larger image */

struct entry {
    char path[IMAGES_PATH];
    uint8_t hash[IMAGES_HASH];
    off_t size;
    ino_t inode;
    nlink_t names;
    struct timespec mtime, ctime;
    bool seen; /* found by the present refresh */
};

/* A file outside the folders. */
struct loose {
    struct entry is; /* its hash counts if err is 0 */
    int err;         /* VI_EAGAIN: the next refresh reads it */
    uint64_t asked;  /* the value of `questions` when somebody last asked for it */
};

struct images {
    char folders[IMAGES_FOLDERS_MAX][IMAGES_PATH];
    unsigned n_folders;
    const char *anchors; /* the agent's folder, or NULL */
    pthread_mutex_t refreshing, table;
    struct entry *entries; /* IMAGES_MAX */
    unsigned n, left_out;
    struct loose loose[IMAGES_MAX];
    unsigned n_loose;
    uint64_t questions;
};

struct images *images_new(const char *const *folders, unsigned n)
{
    struct images *im = calloc(1, sizeof *im);

    if (!im)
        return NULL;
    pthread_mutex_init(&im->refreshing, NULL);
    pthread_mutex_init(&im->table, NULL);
    im->entries = calloc(IMAGES_MAX, sizeof *im->entries);
    images_set_folders(im, folders, n);
    if (im->entries)
        return im;
    images_free(im);
    return NULL;
}

void images_free(struct images *im)
{
    if (!im)
        return;
    free(im->entries);
    pthread_mutex_destroy(&im->refreshing);
    pthread_mutex_destroy(&im->table);
    free(im);
}

/* ---- whose a file is ---- */

#define READ (O_RDONLY | O_NONBLOCK | O_NOCTTY)

/* Returns a descriptor, or -1 with errno. EPERM: the file doesn't count as an image. */
static int open_image(const char *path, int flags, struct stat *st)
{
    struct walk w = {0};
    int fd = walk_open(&w, path, flags);

    if (fd < 0)
        return -1;
    *st = w.file;
    if (walk_folder_is_ours(&w.folder) || (!w.linked && walk_is_theirs(&w.folder, &w.file)))
        return fd;
    close(fd);
    errno = EPERM;
    return -1;
}

static bool look(const char *path, struct stat *st)
{
    int fd = open_image(path, O_PATH, st);

    return fd >= 0 && close(fd) == 0;
}

/* As realpath(), but it follows no link of another user. */
static bool real_folder(const char *folder, char real[PATH_MAX])
{
    struct walk w = {0};
    int fd = walk_open(&w, folder, O_PATH | O_DIRECTORY);

    if (fd < 0)
        return false;
    close(fd);
    memcpy(real, w.real, PATH_MAX);
    return true;
}

/* Only links of other users matter, because a user can't make links that belong to root. */
bool images_led_astray(const char *path)
{
    char part[PATH_MAX];
    struct stat st;
    size_t n = strlen(path);

    for (size_t i = 1; i <= n && n < sizeof part; i++) {
        if (path[i] != '/' && path[i] != '\0')
            continue;
        memcpy(part, path, i);
        part[i] = '\0';
        if (lstat(part, &st) == 0 && S_ISLNK(st.st_mode) && !walk_is_ours(st.st_uid))
            return true;
    }
    return false;
}

/* ---- looking through the folders ---- */

/* An anchor that comes or goes sets the time of change, too. */
static bool unchanged(const struct entry *e, const struct stat *st)
{
    return e->size == st->st_size && e->inode == st->st_ino &&
           e->mtime.tv_sec == st->st_mtim.tv_sec && e->mtime.tv_nsec == st->st_mtim.tv_nsec &&
           ((e->ctime.tv_sec == st->st_ctim.tv_sec && e->ctime.tv_nsec == st->st_ctim.tv_nsec) ||
            e->names != st->st_nlink);
}

static struct entry *find(struct images *im, const char *path)
{
    for (unsigned i = 0; i < im->n; i++)
        if (strcmp(im->entries[i].path, path) == 0)
            return &im->entries[i];
    return NULL;
}

static void note(struct entry *e, const struct stat *st)
{
    e->size = st->st_size;
    e->inode = st->st_ino;
    e->names = st->st_nlink;
    e->mtime = st->st_mtim;
    e->ctime = st->st_ctim;
}

/* Hashes the file. VI_EAGAIN: it changed meanwhile. */
static int hash_file(int fd, const struct stat *before, uint8_t hash[IMAGES_HASH])
{
    static const size_t chunk = 1 << 18;
    crypto_generichash_state st;
    struct stat after;
    struct entry was = {0};
    uint8_t *buf = malloc(chunk);
    ssize_t n;
    if (!buf)
        return VI_ENOMEM;

    note(&was, before);
    crypto_generichash_init(&st, NULL, 0, IMAGES_HASH);
    while ((n = TEMP_FAILURE_RETRY(read(fd, buf, chunk))) > 0)
        crypto_generichash_update(&st, buf, (size_t)n);
    crypto_generichash_final(&st, hash, IMAGES_HASH);
    free(buf);

    if (n < 0 || fstat(fd, &after))
        return VI_EIO;
    return unchanged(&was, &after) ? 0 : VI_EAGAIN;
}

static void keep(struct images *im, const char *path, const struct stat *st,
                 const uint8_t hash[IMAGES_HASH])
{
    struct entry *e = find(im, path);

    if (!e && im->n < IMAGES_MAX)
        e = &im->entries[im->n++];
    if (!e) {
        im->left_out++;
        return;
    }
    snprintf(e->path, sizeof e->path, "%s", path);
    memcpy(e->hash, hash, IMAGES_HASH);
    note(e, st);
    e->seen = true;
}

static int refresh_file(struct images *im, const char *path)
{
    struct stat st;
    uint8_t hash[IMAGES_HASH];
    int err = VI_EIO;
    int fd = open_image(path, READ, &st);

    if (fd < 0)
        return errno == ENOENT || errno == EPERM ? 0 : VI_EIO;
    err = 0;
    if (!S_ISREG(st.st_mode))
        goto out;
    pthread_mutex_lock(&im->table);
    struct entry *e = find(im, path);
    bool known = e && unchanged(e, &st), full = !e && im->n >= IMAGES_MAX;
    if (known) {
        note(e, &st);
        e->seen = true;
    }
    if (full)
        im->left_out++;
    pthread_mutex_unlock(&im->table);
    if (known || full)
        goto out;
    err = hash_file(fd, &st, hash);
    if (err == 0) {
        pthread_mutex_lock(&im->table);
        keep(im, path, &st, hash);
        pthread_mutex_unlock(&im->table);
    } else if (err == VI_EAGAIN) {
        err = 0; /* it is being written; the next refresh will hash it */
    }
out:
    close(fd);
    return err;
}

static int refresh_folder(struct images *im, const char *folder)
{
    char base[PATH_MAX], path[IMAGES_PATH];
    struct dirent *d;
    int result = 0;
    DIR *dir;

    if (!real_folder(folder, base))
        return errno == ENOENT ? 0 : VI_EIO;
    dir = opendir(base);
    if (!dir)
        return VI_EIO;
    while ((d = readdir(dir))) {
        if (d->d_name[0] == '.')
            continue;
        int n = snprintf(path, sizeof path, "%s/%s", base, d->d_name);
        int err = n < (int)sizeof path ? refresh_file(im, path) : VI_EFULL;
        if (err)
            result = err;
    }
    closedir(dir);
    return result;
}

static void refresh_loose(struct images *im, unsigned i)
{
    struct loose read;
    struct walk w = {0};
    int fd;

    pthread_mutex_lock(&im->table);
    read = im->loose[i];
    pthread_mutex_unlock(&im->table);
    if (read.err != VI_EAGAIN)
        return;

    fd = walk_open(&w, read.is.path, READ);
    read.err = VI_EIO;
    if (fd >= 0 && unchanged(&read.is, &w.file))
        read.err = hash_file(fd, &w.file, read.is.hash);
    file_close(fd);

    /* If the file has changed meanwhile, the next question notices that. */
    pthread_mutex_lock(&im->table);
    if (strcmp(im->loose[i].is.path, read.is.path) == 0) {
        im->loose[i].is = read.is;
        im->loose[i].err = read.err;
    }
    pthread_mutex_unlock(&im->table);
}

/* False behind the last one. */
static bool folder_at(struct images *im, unsigned i, char out[IMAGES_PATH])
{
    pthread_mutex_lock(&im->table);
    bool there = i < im->n_folders;
    if (there)
        memcpy(out, im->folders[i], IMAGES_PATH);
    pthread_mutex_unlock(&im->table);
    return there;
}

int images_refresh(struct images *im)
{
    char folder[IMAGES_PATH];
    unsigned n_loose;
    int result = 0;

    pthread_mutex_lock(&im->refreshing);
    pthread_mutex_lock(&im->table);
    im->left_out = 0;
    for (unsigned i = 0; i < im->n; i++)
        im->entries[i].seen = false;
    pthread_mutex_unlock(&im->table);
    for (unsigned i = 0; folder_at(im, i, folder); i++) {
        int err = refresh_folder(im, folder);
        if (err)
            result = err;
    }
    pthread_mutex_lock(&im->table);
    for (unsigned i = 0; i < im->n;) {
        if (im->entries[i].seen)
            i++;
        else
            im->entries[i] = im->entries[--im->n];
    }
    n_loose = im->n_loose;
    pthread_mutex_unlock(&im->table);
    for (unsigned i = 0; i < n_loose; i++)
        refresh_loose(im, i);
    pthread_mutex_unlock(&im->refreshing);
    return result;
}

static bool in_a_folder(struct images *im, const char *real)
{
    char folder[IMAGES_PATH], base[PATH_MAX];
    const char *slash = strrchr(real, '/');

    for (unsigned i = 0; slash && folder_at(im, i, folder); i++)
        if (real_folder(folder, base) && strlen(base) == (size_t)(slash - real) &&
            strncmp(base, real, (size_t)(slash - real)) == 0)
            return true;
    return false;
}

void images_set_folders(struct images *im, const char *const *folders, unsigned n)
{
    pthread_mutex_lock(&im->table);
    im->n_folders = 0;
    for (unsigned i = 0; i < n && im->n_folders < IMAGES_FOLDERS_MAX; i++)
        if (snprintf(im->folders[im->n_folders], IMAGES_PATH, "%s", folders[i]) < IMAGES_PATH)
            im->n_folders++;
    pthread_mutex_unlock(&im->table);
}

void images_set_anchors(struct images *im, const char *folder)
{
    im->anchors = folder;
}

/* Only the folder's path is resolved, because a link in an image folder is an image under its own
 * name. */
static bool resolve(const char *path, char real[2 * PATH_MAX])
{
    char folder[PATH_MAX], base[PATH_MAX];
    const char *slash = strrchr(path, '/');

    if (path[0] != '/' || (size_t)(slash - path) >= sizeof folder)
        return false;
    memcpy(folder, path, (size_t)(slash - path));
    folder[slash - path] = '\0';
    if (!real_folder(folder[0] ? folder : "/", base))
        return false;
    snprintf(real, 2 * PATH_MAX, "%s/%s", base, slash + 1);
    return true;
}

bool images_in_folder(struct images *im, const char *path)
{
    char real[2 * PATH_MAX];

    return resolve(anchors_origin(im->anchors, path), real) && in_a_folder(im, real);
}

int images_hash_of(struct images *im, const char *path, uint8_t hash[IMAGES_HASH])
{
    char real[2 * PATH_MAX];
    struct stat st;
    int err = VI_EAGAIN;

    if (!resolve(anchors_origin(im->anchors, path), real) || !in_a_folder(im, real) ||
        !look(real, &st))
        return VI_ENOTFOUND;
    pthread_mutex_lock(&im->table);
    struct entry *e = find(im, real);
    if (e && unchanged(e, &st)) {
        memcpy(hash, e->hash, IMAGES_HASH);
        err = 0;
    }
    pthread_mutex_unlock(&im->table);
    return err;
}

/* If the table is full, the file that was asked for longest ago makes room. */
static struct loose *loose_place(struct images *im, const char *path)
{
    struct loose *l = im->loose;

    for (unsigned i = 0; i < im->n_loose; i++) {
        if (strcmp(im->loose[i].is.path, path) == 0)
            return &im->loose[i];
        l = im->loose[i].asked < l->asked ? &im->loose[i] : l;
    }
    if (im->n_loose < IMAGES_MAX)
        l = &im->loose[im->n_loose++];
    memset(l, 0, sizeof *l);
    snprintf(l->is.path, sizeof l->is.path, "%s", path);
    return l;
}

int images_hash_of_any(struct images *im, const char *path, uint8_t hash[IMAGES_HASH])
{
    struct loose *l;
    struct stat st;
    int err;

    path = anchors_origin(im->anchors, path);
    if (images_in_folder(im, path))
        return images_hash_of(im, path, hash);
    if (path[0] != '/' || strlen(path) >= IMAGES_PATH || images_led_astray(path))
        return VI_EUNSUPPORTED;
    if (stat(path, &st))
        return VI_ENOTFOUND;
    if (!S_ISREG(st.st_mode) || st.st_size == 0 || st.st_size > LOOSE_MOST)
        return VI_EUNSUPPORTED;

    pthread_mutex_lock(&im->table);
    l = loose_place(im, path);
    l->asked = ++im->questions;
    if (!unchanged(&l->is, &st))
        l->err = VI_EAGAIN;
    note(&l->is, &st);
    err = l->err;
    if (!err)
        memcpy(hash, l->is.hash, IMAGES_HASH);
    pthread_mutex_unlock(&im->table);
    return err;
}

int images_path_of(struct images *im, const uint8_t hash[IMAGES_HASH], char path[IMAGES_PATH])
{
    int err = VI_ENOTFOUND;
    struct stat st;

    pthread_mutex_lock(&im->table);
    for (unsigned i = 0; i < im->n && err; i++) {
        struct entry *e = &im->entries[i];
        if (memcmp(e->hash, hash, IMAGES_HASH) == 0 && look(e->path, &st) && unchanged(e, &st)) {
            memcpy(path, e->path, IMAGES_PATH);
            err = 0;
        }
    }
    pthread_mutex_unlock(&im->table);
    return err || in_a_folder(im, path) ? err : VI_ENOTFOUND;
}

int images_read(struct images *im, const uint8_t hash[IMAGES_HASH], uint64_t *size)
{
    char path[IMAGES_PATH];
    struct stat st;
    int fd = images_path_of(im, hash, path) ? -1 : open_image(path, READ, &st);

    if (fd < 0)
        return VI_ENOTFOUND;
    if (!S_ISREG(st.st_mode)) {
        close(fd);
        return VI_ENOTFOUND;
    }
    *size = (uint64_t)st.st_size;
    return fd;
}

int images_named(struct images *im, const char *name, uint8_t hash[IMAGES_HASH])
{
    int err = VI_ENOTFOUND;

    pthread_mutex_lock(&im->table);
    for (unsigned i = 0; i < im->n; i++) {
        const struct entry *e = &im->entries[i];
        const char *slash = strrchr(e->path, '/');
        if (!slash || strcmp(slash + 1, name) != 0)
            continue;
        if (err == 0 && memcmp(hash, e->hash, IMAGES_HASH) != 0)
            err = VI_EEXIST;
        else if (err == VI_ENOTFOUND)
            err = 0;
        memcpy(hash, e->hash, IMAGES_HASH);
    }
    pthread_mutex_unlock(&im->table);
    return err;
}

unsigned images_left_out(struct images *im)
{
    pthread_mutex_lock(&im->table);
    unsigned n = im->left_out;
    pthread_mutex_unlock(&im->table);
    return n;
}
