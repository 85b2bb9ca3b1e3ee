/* What root opens stays the file that was checked, whatever the peer's user does to his folder. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/base/file.h"
#include "tests/unit/unit.h"
#include "xen/anchors.h"
#include "xen/images.h"
#include "xen/walk.h"

#define PEER 65534

static char top[64], agent[96], image[128], safe[PATH_MAX], why[200];
static const struct anchors anchors = {.folder = agent, .user = PEER, .group = PEER};

static void sh(const char *script)
{
    char line[512];
    snprintf(line, sizeof line, "set -e; cd %s; P=%d:%d; %s", top, PEER, PEER, script);
    assert_int_equal(system(line), 0);
}

static void make_host(const char *in)
{
    snprintf(top, sizeof top, "%s/violin-anchors-XXXXXX", in);
    snprintf(agent, sizeof agent, "/tmp/violin-anchors-XXXXXX");
    if (geteuid() != 0 || !mkdtemp(agent) || !mkdtemp(top))
        skip();
    snprintf(image, sizeof image, "%s/state/cache/image", top);
    sh("mkdir -p state/cache root; printf kernel >state/cache/image; chown -hR $P state; "
       "printf secret >root/image; chmod 600 root/image");
}

static int tear_down(void **state)
{
    char line[256];
    (void)state;
    snprintf(line, sizeof line, "rm -rf %s %s", top, agent);
    return system(line);
}

static int set(const char *path, bool may_copy)
{
    char given[PATH_MAX];
    snprintf(given, sizeof given, "%s", path);
    return anchors_set(&anchors, given, may_copy, safe, why, sizeof why);
}

static void has(const char *path, const char *text)
{
    char found[32] = "";
    int fd = open(path, O_RDONLY);
    assert_true(fd >= 0);
    (void)file_read(fd, found, sizeof found - 1);
    close(fd);
    assert_string_equal(found, text);
}

static void an_exchange_reaches_no_guest(void **state)
{
    static const char *const exchanges[] = {
        "ln -sf $PWD/root/image state/cache/image; chown -h $P state/cache/image",
        "ln -f root/image state/cache/image",
        "rm -r state/cache; ln -s ../root state/cache; chown -h $P state/cache",
        "rm state/cache/image; mkfifo state/cache/image; chown $P state/cache/image"};
    char first[PATH_MAX];
    (void)state;
    make_host("/tmp");

    for (unsigned i = 0; i < sizeof exchanges / sizeof *exchanges; i++) {
        sh("rm -r state/cache; mkdir state/cache; printf kernel >state/cache/image; "
           "chown -R $P state");
        assert_int_equal(set(image, false), 0);
        assert_string_equal(anchors_origin(agent, safe), image);
        assert_memory_equal(safe, agent, strlen(agent));
        memcpy(first, safe, sizeof first);

        sh(exchanges[i]);
        has(first, "kernel");
        assert_int_equal(set(first, true), VI_EAUTH); /* as at a reboot */
        assert_int_equal(set(image, true), VI_EAUTH);
        has(first, "kernel");
    }
}

static void only_the_peers_paths_change(void **state)
{
    const struct anchors without = {.user = PEER, .group = PEER};
    char path[128];
    (void)state;
    make_host("/tmp");
    snprintf(path, sizeof path, "%s/root/image", top);
    assert_int_equal(set(path, false), 0);
    assert_string_equal(safe, path);
    sh("chown 4711 root");
    assert_int_equal(anchors_set(&without, path, false, safe, why, sizeof why), 0);
    assert_string_equal(safe, path);

    sh("chown 0:0 root; chmod 777 root");
    assert_int_equal(set(path, false), 0);
    assert_string_not_equal(safe, path);
    assert_int_equal(anchors_set(&without, image, true, safe, why, sizeof why), VI_EUNSUPPORTED);
}

static void follow_the_file(void)
{
    char first[PATH_MAX];
    assert_int_equal(set(image, true), 0);
    memcpy(first, safe, sizeof first);
    anchors_sweep(&anchors);
    has(first, "kernel");
    assert_int_equal(set(first, false), 0);

    sh("rm state/cache/image; printf another >state/cache/image; chown $P state/cache/image");
    assert_int_equal(set(first, true), 0);
    assert_string_equal(safe, first);
    has(first, "another");

    sh("rm state/cache/image");
    assert_int_equal(set(first, true), VI_ENOTFOUND);
    anchors_sweep(&anchors);
    assert_int_equal(access(first, F_OK), -1);
}

static void a_link_follows_its_file(void **state)
{
    (void)state;
    make_host("/tmp");
    follow_the_file();
}

static void another_file_system_needs_a_copy(void **state)
{
    struct stat here, there;
    (void)state;
    make_host("/dev/shm");
    if (stat(agent, &here) || stat(top, &there) || here.st_dev == there.st_dev)
        skip();
    assert_int_equal(set(image, false), VI_EAGAIN);
    follow_the_file();
}

/* Otherwise a guest that has just come couldn't leave, and no second one could start. */
static void an_anchor_is_its_image(void **state)
{
    uint8_t hash[IMAGES_HASH], again[IMAGES_HASH];
    char cache[128], path[IMAGES_PATH];
    uint64_t size = 0;
    (void)state;
    make_host("/tmp");
    snprintf(cache, sizeof cache, "%s/state/cache", top);
    struct images *im = images_new((const char *[]){cache}, 1);
    images_set_anchors(im, agent);
    assert_int_equal(images_refresh(im), 0);
    assert_int_equal(images_hash_of(im, image, hash), 0);

    usleep(20000); /* so that the link sets another time of change */
    assert_int_equal(set(image, false), 0);
    assert_true(images_in_folder(im, safe));
    assert_int_equal(images_hash_of_any(im, safe, again), 0);
    assert_memory_equal(hash, again, IMAGES_HASH);
    assert_int_equal(images_path_of(im, hash, path), 0);
    assert_int_equal(close(images_read(im, hash, &size)), 0);
    assert_int_equal(size, strlen("kernel"));

    sh("mv state/cache state/old; ln -s old state/cache; chown -h $P state/cache");
    assert_int_equal(images_read(im, hash, &size), VI_ENOTFOUND);
    images_free(im);
}

static void a_walk_finds_what_the_kernel_finds(void **state)
{
    static const char *const paths[] = {
        "near/image", "far//cache/./image", "near/../../root/", "file",  "near",
        "loop",       "nothing/image",      "root/image/more",  "file/", "../../../.."};
    (void)state;
    make_host("/tmp");
    sh("ln -s state/cache near; ln -s $PWD/state far; ln -s near/image file; ln -s loop loop");

    for (unsigned i = 0; i < sizeof paths / sizeof *paths; i++) {
        char path[128], real[PATH_MAX];
        struct walk w = {0};
        snprintf(path, sizeof path, "%s/%s", top, paths[i]);
        int error = realpath(path, real) ? 0 : errno, fd = walk_open(&w, path, O_RDONLY);
        assert_int_equal(fd < 0 ? errno : 0, error);
        if (fd < 0)
            continue;
        assert_string_equal(w.real[0] ? w.real : "/", real);
        close(fd);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_exchange_reaches_no_guest, tear_down),
        cmocka_unit_test_teardown(only_the_peers_paths_change, tear_down),
        cmocka_unit_test_teardown(a_link_follows_its_file, tear_down),
        cmocka_unit_test_teardown(another_file_system_needs_a_copy, tear_down),
        cmocka_unit_test_teardown(an_anchor_is_its_image, tear_down),
        cmocka_unit_test_teardown(a_walk_finds_what_the_kernel_finds, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
