/* Checks whether the settings fit this host, for `violin config check`. See config.h. */
#include <arpa/inet.h>
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/base/err.h"
#include "peer/config/config.h"
#include "peer/keys/keys.h"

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
    if (!is_address(c->listen)) {
        fprintf(out,
                "listen: `%s` is not an IPv4 or IPv6 address: use one of this host, or 0.0.0.0\n",
                c->listen);
        wrong++;
    }
    if (c->advertise[0] && netaddr_resolve(&a, c->advertise, why, sizeof why)) {
        fprintf(out, "advertise: %s\n", why);
        wrong++;
    } else if (c->advertise[0] && netaddr_is_loopback(&a) && !listens_inside(c)) {
        fprintf(out,
                "advertise: `%s` is a loopback address on this host, which leads every other host "
                "to itself: use an address that others reach, or correct /etc/hosts\n",
                c->advertise);
        wrong++;
    }
    for (unsigned i = 0; i < c->n_seeds; i++) {
        struct seed s;
        if (!seed_parse(&s, c->seeds[i]))
            continue;
        fprintf(out,
                "seeds: `%.60s` is not like key@host:port: copy what `seeds` of a member says\n",
                c->seeds[i]);
        wrong++;
    }
    return wrong;
}

/* made: the program makes the folder at its start if it is missing. */
static unsigned folder(const char *key, const char *path, bool made, FILE *out)
{
    struct stat st;
    if (path[0] != '/') {
        fprintf(out, "%s: `%s` is not a whole path: let it begin with /\n", key, path);
        return 1;
    }
    if (stat(path, &st) == 0) {
        if (S_ISDIR(st.st_mode))
            return 0;
        fprintf(out, "%s: %s is not a folder\n", key, path);
        return 1;
    }
    if (made && errno == ENOENT)
        return 0;
    fprintf(out, "%s: %s: %s\n", key, path, strerror(errno));
    return 1;
}

/* A start makes a missing folder and the one above it, but no more. */
static bool has_place(const char *path)
{
    char copy[CONFIG_TEXT];
    snprintf(copy, sizeof copy, "%s", path);
    return access(dirname(dirname(copy)), F_OK) == 0 || errno != ENOENT;
}

static unsigned misplaced(const char *key, const char *path, const char *what, FILE *out)
{
    fprintf(out, "%s: %s %s\n", key, path, what);
    return 1;
}

/* The supervisor gives this folder to the peer's user. */
static unsigned peers_folder(const char *key, const char *path, FILE *out)
{
    struct stat st;
    if (folder(key, path, true, out))
        return 1;
    if (!has_place(path))
        return misplaced(key, path, "can't be made: make the folders above it", out);
    if (lstat(path, &st))
        return 0;
    if (S_ISLNK(st.st_mode))
        return misplaced(key, path, "is a symbolic link: name the folder itself", out);
    if (st.st_mode & S_ISVTX || !path[strspn(path, "/")])
        return misplaced(key, path, "is shared by all users: use a folder of Violin's own", out);
    return 0;
}

static unsigned disk_folder(const char *path, FILE *out)
{
    struct stat st;
    if (folder("disk-folder", path, true, out))
        return 1;
    if (!stat(path, &st) && ((st.st_uid && st.st_uid != geteuid()) || st.st_mode & 022))
        return misplaced("disk-folder", path, "must belong to root, and only root may write to it",
                         out);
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
    if (!c->socket[0] || strlen(c->socket) > socket_most) {
        fprintf(out, "socket: its path must have 1 to %zu bytes\n", socket_most);
        wrong++;
    }
    if (config_image_cache(&with_cache))
        wrong += misplaced("state-dir", c->state_dir, "is too long: use a shorter path", out);
    return wrong;
}

/* The outside bridge must exist, and must not be an environment's. */
static unsigned outside(const struct config *c, FILE *out)
{
    char path[CONFIG_TEXT + 32];
    struct stat st;
    if (!c->outside_bridge[0])
        return 0;
    snprintf(path, sizeof path, "/sys/class/net/%s/bridge", c->outside_bridge);
    if (!strchr(c->outside_bridge, '/') && strncmp(c->outside_bridge, "vi-", 3) != 0 &&
        stat(path, &st) == 0)
        return 0;
    fprintf(out, "outside-bridge: there is no bridge `%s`: create it, or leave the setting out\n",
            c->outside_bridge);
    return 1;
}

static unsigned scripts(const struct config *c, FILE *out)
{
    char path[CONFIG_TEXT + 32];
    unsigned wrong = 0;
    for (unsigned i = 0; i < c->n_vif_scripts; i++) {
        snprintf(path, sizeof path, "/etc/xen/scripts/%s", c->vif_scripts[i]);
        if (!strchr(c->vif_scripts[i], '/') && access(path, X_OK) == 0)
            continue;
        fprintf(out,
                "vif-scripts: there is no program `%s` in /etc/xen/scripts: name only those that "
                "are there\n",
                c->vif_scripts[i]);
        wrong++;
    }
    return wrong;
}

static unsigned guests(const struct config *c, FILE *out)
{
    unsigned wrong = 0;
    for (unsigned i = 0; i < c->n_boot_loaders; i++) {
        if (!strcmp(c->boot_loaders[i], "pygrub"))
            continue;
        fprintf(out, "boot-loaders: `%s` is not a boot loader that violin knows: use `pygrub`\n",
                c->boot_loaders[i]);
        wrong++;
    }
    if (!is_address(c->vnc_listen)) {
        fprintf(
            out,
            "vnc-listen: `%s` is not an IPv4 or IPv6 address: use one of this host, or 0.0.0.0\n",
            c->vnc_listen);
        wrong++;
    }
    return wrong;
}

static unsigned people(const struct config *c, FILE *out)
{
    const struct passwd *user = getpwnam(c->user);
    unsigned wrong = 0;
    if (user && user->pw_uid == 0) {
        fprintf(out, "user: it must not be root, because the peer faces the network\n");
        wrong++;
    } else if (!user) {
        fprintf(out,
                "user: there is no user `%s`: create it (useradd --system %s), or set `user`\n",
                c->user, c->user);
        wrong++;
    }
    if (c->hooks_user[0] && !getpwnam(c->hooks_user)) {
        fprintf(out, "hooks-user: there is no user `%s`, so no hook is run: use another\n",
                c->hooks_user);
        wrong++;
    }
    if (c->group[0] && !getgrnam(c->group)) {
        fprintf(out,
                "group: there is no group `%s`: create it (groupadd --system %s), or set `group`\n",
                c->group, c->group);
        wrong++;
    }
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
