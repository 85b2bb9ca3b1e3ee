/* Whole buffers and whole files. See file.h. */
#include "peer/base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/system/folder.h"
#include "peer/base/text.h"

char *file_path(char out[PATH_MAX + 1], const char *fmt, ...)
{
    VI_FORMAT_ARGUMENTS(out, PATH_MAX + 1, fmt);
    return out;
}

void file_close(int fd)
{
    int cause = errno;

    if (fd >= 0)
        close(fd);
    errno = cause;
}

void file_close_once(int *fd)
{
    file_close(file_take(fd));
}

int file_take(int *fd)
{
    int taken = *fd;

    *fd = -1;
    return taken;
}

/* Counts what one system call has moved. False: it has failed, or the file has ended. */
static bool advance(size_t *done, ssize_t moved)
{
    if (moved > 0)
        *done += (size_t)moved;
    else if (moved == 0)
        errno = EIO;
    return moved > 0 || errno == EINTR;
}

size_t file_read(int fd, void *data, size_t len)
{
    size_t done = 0;
    while (done < len && advance(&done, read(fd, (char *)data + done, len - done)))
        continue;
    return done;
}

bool file_read_text(const char *path, char *out, size_t cap)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    out[fd < 0 ? 0 : file_read(fd, out, cap - 1)] = '\0';
    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

bool file_read_line(const char *path, char *out, size_t cap)
{
    bool has_line = file_read_text(path, out, cap) && out[0];
    out[strcspn(out, "\n")] = '\0';
    return has_line;
}

uint64_t file_read_number(const char *path)
{
    char text[24];

    return file_read_text(path, text, sizeof text) ? strtoull(text, NULL, 10) : 0;
}

bool file_write_text(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool is_written = fd >= 0 && file_write_all(fd, text, strlen(text));

    file_close(fd);
    return is_written;
}

bool file_find_line(const char *path, const char *word, char *line, size_t cap)
{
    FILE *f = fopen(path, "re");
    bool found = false;

    while (f && !found && fgets(line, (int)cap, f))
        found = strstr(line, word) != NULL;
    if (f)
        fclose(f);
    return found;
}

ssize_t file_read_input(const char *path, void *out, size_t cap)
{
    FILE *f = strcmp(path, "-") ? fopen(path, "re") : stdin;
    if (!f)
        return -1;

    size_t len = fread(out, 1, cap, f);
    int cause = ferror(f) ? errno : 0;
    if (f != stdin)
        fclose(f);
    errno = cause;
    return cause ? -1 : (ssize_t)len;
}

void *file_load(const char *path, size_t most, size_t *len)
{
    struct stat st;
    char *bytes = NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_open = fd >= 0 && !fstat(fd, &st);

    *len = is_open ? (size_t)st.st_size : 0;
    if (*len > most)
        errno = EFBIG;
    else if (is_open)
        bytes = calloc(*len + 1, 1);
    if (bytes && !file_read_all(fd, bytes, *len)) {
        free(bytes);
        bytes = NULL;
    }
    file_close(fd);
    return bytes;
}

unsigned file_count(const char *folder, const char *pattern, char *first, size_t cap)
{
    unsigned n = 0;

    EACH_NAME (f, folder)
        if (!fnmatch(pattern, f.name, FNM_PERIOD) && !n++ && cap)
            snprintf(first, cap, "%.*s", (int)cap - 1, f.name);
    return n;
}

bool file_read_all(int fd, void *data, size_t len)
{
    return file_read(fd, data, len) == len;
}

bool file_read_all_at(int fd, void *data, size_t len, uint64_t at)
{
    for (size_t done = 0; done < len;)
        if (!advance(&done, pread(fd, (char *)data + done, len - done, (off_t)(at + done))))
            return false;
    return true;
}

bool file_write_all(int fd, const void *data, size_t len)
{
    for (size_t done = 0; done < len;)
        if (!advance(&done, write(fd, (const char *)data + done, len - done)))
            return false;
    return true;
}

bool file_write_all_at(int fd, const void *data, size_t len, uint64_t at)
{
    for (size_t done = 0; done < len;)
        if (!advance(&done, pwrite(fd, (const char *)data + done, len - done, (off_t)(at + done))))
            return false;
    return true;
}

bool file_send_all(int fd, const void *data, size_t len)
{
    for (size_t done = 0; done < len;)
        if (!advance(&done, send(fd, (const char *)data + done, len - done, MSG_NOSIGNAL)))
            return false;
    return true;
}

static bool give_to_folders_owner(int folder, int fd)
{
    struct stat st;
    return geteuid() != 0 || (!fstat(folder, &st) && !fchown(fd, st.st_uid, st.st_gid));
}

/* Closes fd. */
static bool fill(int folder, int fd, const void *data, size_t len, unsigned flags)
{
    bool whole = file_write_all(fd, data, len) &&
                 (!(flags & FILE_FOLDERS_OWNER) || give_to_folders_owner(folder, fd)) &&
                 (!(flags & FILE_DURABLE) || !fsync(fd));
    return !close(fd) && whole;
}

int file_replace_at(int folder, const char *name, const void *data, size_t len, unsigned flags)
{
    char unfinished[NAME_MAX + 1];
    int fd;

    if ((size_t)snprintf(unfinished, sizeof unfinished, "%s" FILE_UNFINISHED, name) > NAME_MAX) {
        errno = ENAMETOOLONG;
        return VI_EIO;
    }

    (void)unlinkat(folder, unfinished, 0);
    fd = openat(folder, unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                flags & FILE_PUBLIC ? 0644 : 0600);
    if (fd < 0)
        return VI_EIO;

    if (!fill(folder, fd, data, len, flags) || renameat(folder, unfinished, folder, name)) {
        int cause = errno;
        (void)unlinkat(folder, unfinished, 0);
        errno = cause;
        return VI_EIO;
    }
    return flags & FILE_DURABLE && fsync(folder) ? VI_EIO : 0;
}

int file_replace(const char *path, const void *data, size_t len, unsigned flags)
{
    char folder_path[PATH_MAX];
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    int folder, err;

    if (strlen(path) >= sizeof folder_path - 1) {
        errno = ENAMETOOLONG;
        return VI_EIO;
    }

    snprintf(folder_path, sizeof folder_path, "%.*s.", (int)(name - path), path);
    folder = open(folder_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return VI_EIO;

    err = file_replace_at(folder, name, data, len, flags);
    close(folder);
    return err;
}

void file_keep_room(const char *path, size_t bytes)
{
    struct stat st;
    int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return;

    if (!fstat(fd, &st))
        (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, st.st_size, (off_t)bytes);
    close(fd);
}
