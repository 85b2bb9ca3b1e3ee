/* Checks whether the settings fit this host, for `violin config check`. See config.h. */
#include <arpa/inet.h>
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/base/err.h"
#include "peer/base/file.h"
#include "peer/common/config/config.h"
#include "peer/common/keys/keys.h"
#include "xen/disks/disks.h"

/* Prints a line about a setting that doesn't fit. Returns 1, to be counted. */
__attribute__((format(printf, 2, 3))) static unsigned complain(FILE *out, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    vfprintf(out, fmt, ap);
    va_end(ap);
    fputc('\n', out);
    return 1;
}

static bool is_address(const char *text)
{
    unsigned char a[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, text, a) == 1 || inet_pton(AF_INET6, text, a) == 1;
}

static bool listens_inside(const struct config *c)
{
    return !strncmp(c->listen, "127.", 4) || !strcmp(c->listen, "::1");
}

static unsigned addresses(const struct config *c, FILE *out)
{
    char why[300] = "";
    struct mesh_addr a;
    unsigned wrong = 0;
    if (!is_address(c->listen))
        wrong += complain(
            out, "listen: `%s` is not an IPv4 or IPv6 address: use one of this host, or 0.0.0.0",
            c->listen);
    if (c->advertise[0] && netaddr_resolve(&a, c->advertise, why, sizeof why)) {
        wrong += complain(out, "advertise: %s", why);
    } else if (c->advertise[0] && netaddr_is_loopback(&a) && !listens_inside(c)) {
        wrong += complain(
            out,
            "advertise: `%s` is a loopback address on this host, which leads every other host "
            "to itself: use an address that others reach, or correct /etc/hosts",
            c->advertise);
    }
    for (unsigned i = 0; i < c->n_seeds; i++) {
        struct seed s;
        if (seed_parse(&s, c->seeds[i]))
            wrong += complain(
                out, "seeds: `%.60s` is not like key@host:port: copy what `seeds` of a member says",
                c->seeds[i]);
    }
    return wrong;
}

/* made: the program makes the folder at its start if it is missing. */
static unsigned folder(const char *key, const char *path, bool made, FILE *out)
{
    struct stat st;
    if (path[0] != '/')
        return complain(out, "%s: `%s` is not a whole path: let it begin with /", key, path);
    if (stat(path, &st) == 0) {
        if (S_ISDIR(st.st_mode))
            return 0;
        return complain(out, "%s: %s is not a folder", key, path);
    }
    if (made && errno == ENOENT)
        return 0;
    return complain(out, "%s: %s: %s", key, path, strerror(errno));
}

/* A start makes a missing folder and the one above it, but no more. */
static bool has_place(const char *path)
{
    char copy[CONFIG_TEXT];
    snprintf(copy, sizeof copy, "%s", path);
    return access(dirname(dirname(copy)), F_OK) == 0 || errno != ENOENT;
}

/* The supervisor gives this folder to the peer's user. */
static unsigned peers_folder(const char *key, const char *path, FILE *out)
{
    struct stat st;
    if (folder(key, path, true, out))
        return 1;
    if (!has_place(path))
        return complain(out, "%s: %s can't be made: make the folders above it", key, path);
    if (lstat(path, &st))
        return 0;
    if (S_ISLNK(st.st_mode))
        return complain(out, "%s: %s is a symbolic link: name the folder itself", key, path);
    if (st.st_mode & S_ISVTX || !path[strspn(path, "/")])
        return complain(out, "%s: %s is shared by all users: use a folder of Violin's own", key,
                        path);
    return 0;
}

static unsigned disk_folder(const char *path, FILE *out)
{
    struct stat st;
    if (folder("disk-folder", path, true, out))
        return 1;
    if (!stat(path, &st) && ((st.st_uid && st.st_uid != geteuid()) || st.st_mode & 022))
        return complain(out, "disk-folder: %s must belong to root, and only root may write to it",
                        path);
    return 0;
}

/* A volume group has no folder in /dev before its first volume, and a disk that arrives makes its
 * own. */
static unsigned place_for_disks(const char *path, FILE *out)
{
    return strncmp(path, "/dev/", strlen("/dev/")) ? folder("disk-adopt", path, true, out) : 0;
}

static unsigned folders(const struct config *c, FILE *out)
{
    unsigned wrong = peers_folder("state-dir", c->state_dir, out) +
                     folder("agent-dir", c->agent_dir, true, out) +
                     peers_folder("run-dir", c->run_dir, out);
    if (c->image_cache[0])
        wrong += folder("image-cache", c->image_cache, true, out);
    if (c->disk_folder[0])
        wrong += disk_folder(c->disk_folder, out);
    return wrong;
}

static unsigned lengths(const struct config *c, FILE *out)
{
    const size_t socket_most = sizeof((struct sockaddr_un *)0)->sun_path - 1;
    struct config with_cache = *c;
    unsigned wrong = 0;
    if (!c->socket[0] || strlen(c->socket) > socket_most)
        wrong += complain(out, "socket: its path must have 1 to %zu bytes", socket_most);
    if (config_image_cache(&with_cache))
        wrong += complain(out, "state-dir: %s is too long: use a shorter path", c->state_dir);
    return wrong;
}

/* The outside bridge must exist, and must not be an environment's. */
static unsigned outside(const struct config *c, FILE *out)
{
    struct stat st;
    if (!c->outside_bridge[0])
        return 0;
    if (!strchr(c->outside_bridge, '/') && strncmp(c->outside_bridge, "vi-", 3) != 0 &&
        stat(PATH_OF("/sys/class/net/%s/bridge", c->outside_bridge), &st) == 0)
        return 0;
    return complain(out,
                    "outside-bridge: there is no bridge `%s`: create it, or leave the setting out",
                    c->outside_bridge);
}

static unsigned scripts(const struct config *c, FILE *out)
{
    unsigned wrong = 0;
    for (unsigned i = 0; i < c->n_vif_scripts; i++) {
        if (strchr(c->vif_scripts[i], '/') ||
            access(PATH_OF("/etc/xen/scripts/%s", c->vif_scripts[i]), X_OK) != 0)
            wrong += complain(
                out,
                "vif-scripts: there is no program `%s` in /etc/xen/scripts: name only those that "
                "are there",
                c->vif_scripts[i]);
    }
    return wrong;
}

static unsigned guests(const struct config *c, FILE *out)
{
    unsigned wrong = 0;
    for (unsigned i = 0; i < c->n_boot_loaders; i++)
        if (strcmp(c->boot_loaders[i], "pygrub") != 0)
            wrong += complain(
                out, "boot-loaders: `%s` is not a boot loader that violin knows: use `pygrub`",
                c->boot_loaders[i]);
    for (unsigned i = 0; i < c->n_disk_properties; i++)
        if (!disk_properties_declared(c->disk_properties[i]))
            wrong += complain(out,
                              "disk-properties: `%s` is not a property: use `redundant`, "
                              "`doubly-redundant` or `encrypted`",
                              c->disk_properties[i]);
    if (c->disk_pool[0] && !pool_name_parse((char[POOL_NAME]){""}, c->disk_pool))
        wrong += complain(
            out, "disk-pool: `%s` is not a thin pool's name: use GROUP/POOL, like vg0/violin",
            c->disk_pool);
    if (!is_address(c->vnc_listen))
        wrong += complain(
            out,
            "vnc-listen: `%s` is not an IPv4 or IPv6 address: use one of this host, or 0.0.0.0",
            c->vnc_listen);
    return wrong;
}

static unsigned people(const struct config *c, FILE *out)
{
    const struct passwd *user = getpwnam(c->user);
    unsigned wrong = 0;
    if (user && user->pw_uid == 0) {
        wrong += complain(out, "user: it must not be root, because the peer faces the network");
    } else if (!user) {
        wrong += complain(
            out, "user: there is no user `%s`: create it (useradd --system %s), or set `user`",
            c->user, c->user);
    }
    if (c->hooks_user[0] && !getpwnam(c->hooks_user))
        wrong += complain(out, "hooks-user: there is no user `%s`, so no hook is run: use another",
                          c->hooks_user);
    if (c->group[0] && !getgrnam(c->group))
        wrong += complain(
            out, "group: there is no group `%s`: create it (groupadd --system %s), or set `group`",
            c->group, c->group);
    return wrong;
}

unsigned config_check_allowed(const struct config *c, FILE *out)
{
    unsigned wrong = scripts(c, out) + guests(c, out);
    for (unsigned i = 0; i < c->n_disk_adopt; i++)
        wrong += place_for_disks(c->disk_adopt[i], out);
    for (unsigned i = 0; i < c->n_image_dirs; i++)
        wrong += folder("image-dirs", c->image_dirs[i], false, out);
    return wrong;
}

unsigned config_check_host(const struct config *c, FILE *out)
{
    return addresses(c, out) + folders(c, out) + lengths(c, out) + outside(c, out) +
           config_check_allowed(c, out) + people(c, out);
}
