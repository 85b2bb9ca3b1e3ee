/* Makes what the self-test's guest needs, and waits until the peer has removed it again. */
#include <errno.h>
#include <limits.h>
#include <sodium.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "peer/base/fail.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/client/commands/selftest/boot_files.h"
#include "peer/client/commands/selftest/internal.h"

#define CLEAN_UP_S 180
#define LOOK_MS    500
#define PATIENCE_S 30

/* ---- images ---- */

static bool open_image(struct selftest *t, struct selftest_image *image)
{
    int fd = memfd_create("image", MFD_CLOEXEC);

    image->file = fd < 0 ? NULL : fdopen(fd, "w+");
    return image->file || selftest_fail(t, "an image can't be made: %s", strerror(errno));
}

static bool hash_image(struct selftest *t, struct selftest_image *image)
{
    uint8_t hash[crypto_generichash_BYTES];
    size_t size = (size_t)ftell(image->file);
    bool is_written = !fflush(image->file) && !ferror(image->file);
    void *bytes =
        is_written ? mmap(NULL, size, PROT_READ, MAP_SHARED, fileno(image->file), 0) : MAP_FAILED;
    if (bytes == MAP_FAILED)
        return selftest_fail(t, "an image can't be made: %s", strerror(errno));

    crypto_generichash(hash, sizeof hash, bytes, size, NULL, 0);
    sodium_bin2hex(image->hash, sizeof image->hash, hash, sizeof hash);
    munmap(bytes, size);
    return true;
}

static bool make_images(struct selftest *t)
{
    char usual[PATH_MAX], modules[PATH_MAX];
    struct utsname system;

    (void)uname(&system);
    snprintf(usual, sizeof usual, "/boot/vmlinuz-%s", system.release);
    snprintf(modules, sizeof modules, "/lib/modules/%s", system.release);
    json_object_set_new(t->report, "kernel", json_string(system.release));

    const char *kernel = t->a->kernel ? t->a->kernel : t->simulated ? NULL : usual;
    if (!open_image(t, &t->kernel) || !open_image(t, &t->ramdisk) ||
        selftest_write_kernel(t->kernel.file, kernel, &t->plan, t->why, sizeof t->why) ||
        selftest_write_ramdisk(t->ramdisk.file, t->simulated ? NULL : modules, &t->plan, t->why,
                               sizeof t->why))
        return false;
    return hash_image(t, &t->kernel) && hash_image(t, &t->ramdisk);
}

static bool add_image(struct selftest *t, const struct selftest_image *image, const char *kind)
{
    char name[SELFTEST_TEXT];

    snprintf(name, sizeof name, "%s-%s", t->name, kind);
    return selftest_run(t, "image", "add", PATH_OF_FD(fileno(image->file)), "--name", name);
}

/* ---- the lease ---- */

/* The peer stores what it will have to remove, before any of it exists. */
static bool take_lease(struct selftest *t)
{
    char hosts[CLI_ARGS_MAX * SELFTEST_TEXT] = "";
    msgpack_object r;

    for (unsigned i = 0; i < t->n_hosts; i++)
        vi_text_item(hosts, sizeof hosts, ",", "%s", t->host[i]);
    const struct cli_param *p = CLI_PARAMS(P_TEXT("hosts", hosts), P_TEXT("kernel", t->kernel.hash),
                                           P_TEXT("ramdisk", t->ramdisk.hash));
    if (cli_try(&t->lease, "selftest.begin", p, &r))
        return selftest_fail(t, "%s", t->lease.code ? t->lease.error : "the peer doesn't answer");

    (void)cli_get_text(&r, "name", t->name, sizeof t->name);
    snprintf(t->guest, sizeof t->guest, "%s-1", t->name);
    json_object_set_new(t->report, "name", json_string(t->name));
    return true;
}

bool selftest_prepare(struct selftest *t)
{
    if (!make_images(t) || !take_lease(t))
        return false;

    selftest_say(t, "environment %s", t->name);
    if (!t->simulated)
        selftest_say(t, ", Linux %s", selftest_text(t->report, "kernel"));
    if (!add_image(t, &t->kernel, "kernel") || !add_image(t, &t->ramdisk, "ramdisk"))
        return false;

    bool is_created = t->may_operate /* which a priority needs */
                          ? selftest_run(t, "env", "create", t->name, "--priority", "0")
                          : selftest_run(t, "env", "create", t->name);
    if (!is_created)
        return false;

    return t->simulated ||
           (selftest_listen(t) && selftest_run(t, "env", "attach", t->name, t->name));
}

static bool is_removed(struct selftest *t, char why[CLI_TEXT_MAX])
{
    msgpack_object r;

    if (cli_call_plain(t->c, "selftest.list", NULL, &r)) {
        cli_disconnect(t->c);
        snprintf(why, CLI_TEXT_MAX, "this host's peer doesn't answer");
        return false;
    }
    for (const msgpack_object *test = NULL; cli_each(&r, &test);)
        if (cli_text_is(test, "name", t->name))
            return vi_fail(false, why, CLI_TEXT_MAX, "%s", cli_text(test, "waits_for"));
    return true;
}

bool selftest_clean_up(struct selftest *t)
{
    double until = cli_seconds_now() + CLEAN_UP_S;
    char why[CLI_TEXT_MAX];

    selftest_hang_up(t);
    cli_disconnect(&t->lease);
    cli_disconnect(t->c);
    t->c->silent = true;
    t->c->patience_s = PATIENCE_S;

    for (; !is_removed(t, why); cli_pause(LOOK_MS))
        if (cli_seconds_now() > until)
            return selftest_fail(t, "this host removes the rest of %s as soon as it can (%s)",
                                 t->name, why);
    selftest_say(t, "the guest, its disk, its images and its environment are removed");
    return true;
}
