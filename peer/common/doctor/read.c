/* Reads what the doctor judges. Files are read below a folder that stands for /, so that tests can
 * make any host. See doctor.h. */
#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "overlay/overlay.h"
#include "peer/base/array.h"
#include "peer/base/clock.h"
#include "peer/base/file.h"
#include "peer/common/doctor/doctor.h"
#include "peer/common/doctor/hooks.h"
#include "peer/common/keys/keys.h"
#include "xen/libxl/backend.h"

#define LOOKUPS_TIME (15 * VI_SEC) /* further names aren't looked up after that */
#define PATH         600

/* ---- files ---- */

#define BELOW(root, path) PATH_OF("%s%s", root, path)

static bool exists(const char *root, const char *path)
{
    return !lstat(BELOW(root, path), &(struct stat){0});
}

/* ---- kernel modules ---- */

/* The kernel writes _ where a module's file may have - */
static void kernel_name(const char *name, char *out, size_t cap)
{
    snprintf(out, cap, "%s", name);
    for (char *p = out; *p; p++)
        if (*p == '-')
            *p = '_';
}

static bool is_built_in(const char *root, const char *name)
{
    char release[80];

    (void)file_read_line(BELOW(root, "/proc/sys/kernel/osrelease"), release, sizeof release);
    return file_has(BELOW(root, PATH_OF("/lib/modules/%s/modules.builtin", release)),
                    PATH_OF("/%s.ko", name));
}

static void read_modules(struct doctor_facts *f, const char *root)
{
    char line[300], name[40], path[80];
    for (unsigned i = 0; i < DOCTOR_MODULES; i++) {
        FILE *list = fopen(BELOW(root, "/proc/modules"), "re");
        bool there = false;
        kernel_name(doctor_modules[i].name, name, sizeof name);
        snprintf(path, sizeof path, "/sys/module/%s", name);
        f->modules[i] = list ? ANSWER_NO : ANSWER_UNKNOWN;
        while (list && !there && fgets(line, sizeof line, list))
            there = !strncmp(line, name, strlen(name)) && line[strlen(name)] == ' ';
        if (list)
            fclose(list);
        if (there || exists(root, path) || is_built_in(root, doctor_modules[i].name))
            f->modules[i] = ANSWER_YES;
    }
}

/* ---- Xen and Debian's scripts for it ---- */

static bool is_masked(const char *root, const char *unit)
{
    char to[32];
    ssize_t n = readlink(BELOW(root, unit), to, sizeof to - 1);

    to[n > 0 ? n : 0] = 0;
    return !strcmp(to, "/dev/null");
}

/* Debian 12 has an init script, Debian 13 a unit. Violin's drop-in keeps either away from Violin's
 * guests. */
static bool xendomains_starts(const char *root)
{
    static const char *const unit_folders[] = {"/etc/systemd/system",
                                               "/usr/local/lib/systemd/system",
                                               "/usr/lib/systemd/system", "/lib/systemd/system"};
    for (unsigned i = 0; i < ARRAY_SIZE(unit_folders); i++) {
        if (exists(root, PATH_OF("%s/xendomains.service.d/violin.conf", unit_folders[i])))
            return false;
    }
    if (is_masked(root, "/etc/systemd/system/xendomains.service"))
        return false;
    return file_count(BELOW(root, "/etc/rc2.d"), "S*xendomains", NULL, 0) ||
           exists(root, "/etc/systemd/system/multi-user.target.wants/xendomains.service");
}

/* The value of the last NAME=VALUE or NAME="VALUE". "" if there is none. */
static void shell_value(const char *root, const char *path, const char *name, char *out, size_t cap)
{
    char line[400];
    FILE *f = fopen(BELOW(root, path), "re");
    out[0] = 0;
    while (f && fgets(line, sizeof line, f)) {
        char *p = line + strspn(line, " \t");
        if (strncmp(p, name, strlen(name)) != 0 || p[strlen(name)] != '=')
            continue;
        p += strlen(name) + 1;
        if (*p == '"' || *p == '\'') {
            char quote[2] = {*p, 0};
            p++;
            p[strcspn(p, quote)] = 0;
        } else
            p[strcspn(p, " \t\r\n#;")] = 0;
        snprintf(out, cap, "%.*s", (int)cap - 1, p);
    }
    if (f)
        fclose(f);
}

static void read_xendomains(struct doctor_facts *f, const char *root)
{
    static const char settings[] = "/etc/default/xendomains";
    char restore[40];
    f->xendomains = xendomains_starts(root) ? ANSWER_YES : ANSWER_NO;
    shell_value(root, settings, "XENDOMAINS_SAVE", f->xendomains_save, sizeof f->xendomains_save);
    /* Debian's script only asks whether there is a value: "false" means yes. */
    shell_value(root, settings, "XENDOMAINS_RESTORE", restore, sizeof restore);
    f->xendomains_restore = restore[0] != 0;
    if (f->xendomains_save[0])
        f->saved =
            file_count(BELOW(root, f->xendomains_save), "*", f->saved_name, sizeof f->saved_name);
}

static void read_xen(struct doctor_facts *f, const char *root)
{
    f->xen = file_has(BELOW(root, "/proc/xen/capabilities"), "control_d") ? ANSWER_YES : ANSWER_NO;
    if (f->xen == ANSWER_YES && !root[0] && geteuid() == 0)
        f->dom0_all = hypervisor_libxl_dom0_has_all() ? ANSWER_YES : ANSWER_NO;
}

/* ---- this host's own ---- */

static void read_folder(struct doctor_facts *f, const char *setting, const char *path,
                        const char *root)
{
    struct doctor_folder *x = &f->folder[f->n_folders++];
    char whole[PATH];
    struct statvfs v;
    int err;
    *x = (struct doctor_folder){.setting = setting, .free_mib = -1, .free_files = -1};
    snprintf(x->path, sizeof x->path, "%s", path);
    snprintf(whole, sizeof whole, "%s%s", root, path);
    while ((err = statvfs(whole, &v)) && errno == ENOENT && strrchr(whole, '/') > whole)
        *strrchr(whole, '/') = 0; /* it is made there when the peer starts */
    if (err)
        return;
    x->free_mib = (double)v.f_bavail * (double)v.f_frsize / 1048576;
    if (v.f_files) /* Btrfs and others have no limit */
        x->free_files = (double)v.f_favail;
}

static void read_identity(struct doctor_facts *f, const struct config *c)
{
    struct identity me;
    if (access(c->state_dir, R_OK | X_OK) && errno != ENOENT)
        return;
    f->in_domain = identity_exists(c->state_dir) ? ANSWER_YES : ANSWER_NO;
    if (f->in_domain == ANSWER_YES &&
        !identity_load(&me, c->state_dir, f->identity, sizeof f->identity)) {
        f->authority_unsaved = identity_authority(c->state_dir) == AUTHORITY_UNSAVED;
        f->authority_damaged = identity_authority(c->state_dir) == AUTHORITY_DAMAGED;
        f->cert_from = (double)me.cert.not_before / 1e6;
        f->cert_until = (double)me.cert.not_after / 1e6;
    }
    explicit_bzero(&me, sizeof me);
}

static void look_up(struct doctor_facts *f, const char *text, vi_time until)
{
    struct mesh_addr a;
    char why[sizeof f->name[0]] = "";
    if (f->n_names == DOCTOR_LINES || vi_clock_boottime() > until ||
        !netaddr_resolve(&a, text, why, sizeof why))
        return;
    memcpy(f->name[f->n_names++], why, sizeof why);
}

static void read_names(struct doctor_facts *f, const struct config *c)
{
    vi_time until = vi_clock_boottime() + LOOKUPS_TIME;
    struct seed seeds[IDENTITY_SEEDS], s;
    unsigned n = identity_seeds(c->state_dir, seeds, IDENTITY_SEEDS);
    for (unsigned i = 0; i < c->n_seeds; i++)
        if (!seed_parse(&s, c->seeds[i])) /* else it is a wrong setting */
            look_up(f, s.addr, until);
    for (unsigned i = 0; i < n; i++)
        look_up(f, seeds[i].addr, until);
}

void doctor_read_interface(struct doctor_facts *f, const char *address)
{
    struct ifaddrs *all = NULL;
    struct mesh_addr want, has;
    if (mesh_addr_parse(&want, address) || getifaddrs(&all))
        return;
    for (struct ifaddrs *i = all; i && !f->interface[0]; i = i->ifa_next) {
        netaddr_from_sockaddr(&has, i->ifa_addr);
        if (has.family == want.family && !memcmp(has.ip, want.ip, sizeof has.ip))
            snprintf(f->interface, sizeof f->interface, "%.15s", i->ifa_name);
    }
    freeifaddrs(all);
    if (f->interface[0])
        f->interface_mtu =
            (unsigned)file_read_number(PATH_OF("/sys/class/net/%s/mtu", f->interface));
}

/* The peer opens the port in the same way, so the reason is the same. */
static void read_port(struct doctor_facts *f, const struct config *c)
{
    struct udp_sockets s;
    if (!udp_open(&s, c->listen, (uint16_t)c->port, 1, f->port, sizeof f->port)) {
        udp_close(&s);
        f->port[0] = 0;
    }
}

/* Takes what was printed to `text`, line by line, and frees it. */
static void take_lines(struct doctor_facts *f, char *text)
{
    char *save = NULL;
    for (char *line = strtok_r(text, "\n", &save); line && f->n_config < DOCTOR_LINES;
         line = strtok_r(NULL, "\n", &save)) {
        line += !strncmp(line, "violin: ", 8) ? 8 : 0;
        line += !strncmp(line, "warning: ", 9) ? 9 : 0;
        snprintf(f->config[f->n_config++], sizeof f->config[0], "%s", line);
    }
    free(text);
}

unsigned doctor_read_config(struct doctor_facts *f, struct config *c, const char *file)
{
    char *text = NULL;
    size_t len;
    unsigned errors;
    FILE *out = open_memstream(&text, &len);
    config_defaults(c);
    snprintf(f->config_file, sizeof f->config_file, "%s", file);
    if (!out)
        return 0;
    errors = config_load_rest(c, file, out);
    fclose(out);
    take_lines(f, text);
    return errors;
}

static void read_settings(struct doctor_facts *f, const struct config *c)
{
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);
    if (!out)
        return;
    (void)config_check_host(c, out);
    fclose(out);
    take_lines(f, text);
}

static void read_hooks(struct doctor_facts *f, const struct config *c)
{
    struct hooks *h = malloc(sizeof *h);
    if (!h)
        return;
    hooks_read(h, c->hooks_dir, geteuid());
    for (unsigned i = 0; i < h->n && f->n_hooks < DOCTOR_LINES; i++)
        if (h->hook[i].why[0])
            snprintf(f->hook[f->n_hooks++], sizeof f->hook[0], "%.150s isn't run as a hook: %.220s",
                     h->hook[i].path, h->hook[i].why);
    free(h);
}

void doctor_read(struct doctor_facts *f, const struct config *c, const char *root)
{
    f->witness_only = !strcmp(c->hypervisor, "none");
    f->simulated = f->witness_only || !strcmp(c->hypervisor, "simulated");
    f->port_number = c->port;
    f->overlay_mtu = (unsigned)c->overlay_mtu;
    f->now = (double)vi_clock_wall() / 1e6;
    f->clock_kept = vi_clock_kept() ? ANSWER_YES : ANSWER_NO;
    read_settings(f, c);
    read_modules(f, root);
    f->has_pool = c->disk_pool[0];
    f->has_lvm = exists(root, "/sbin/lvcreate");
    f->has_thin_delta = exists(root, "/usr/sbin/thin_delta");
    read_xendomains(f, root);
    read_folder(f, "state-dir", c->state_dir, root);
    read_folder(f, "agent-dir", c->agent_dir, root);
    read_identity(f, c);
    read_names(f, c);
    read_hooks(f, c);
    if (f->peer != PEER_SILENT)
        return;
    read_port(f, c);
    if (!f->simulated)
        read_xen(f, root);
}
