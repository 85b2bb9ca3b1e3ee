/* Prepares the process for the lab: its network namespace, its random numbers and libuv. */
#include <errno.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "tests/sim/orders/orders.h"

#define DAEMON_TICK (5 * VI_MSEC)

struct lab lab;

static struct vi_rng keys; /* libsodium's random numbers */
static uv_loop_t first_loop;

static void random_bytes(void *out, const size_t len)
{
    vi_rng_bytes(&keys, out, len);
}

static uint32_t random_number(void)
{
    return (uint32_t)vi_rng_u64(&keys);
}

static const char *random_name(void)
{
    return "seeded";
}

static struct randombytes_implementation seeded = {
    .implementation_name = random_name, .random = random_number, .buf = random_bytes};

bool lab_open(uint64_t seed)
{
    const struct rlimit descriptors = {DESCRIPTORS_MOST, DESCRIPTORS_MOST};

    /* With a network namespace of its own, no real interface or socket is in reach. */
    if (unshare(CLONE_NEWNET) || setrlimit(RLIMIT_NOFILE, &descriptors)) {
        fprintf(stderr, "the lab can't be made: %s; it needs root\n", strerror(errno));
        return false;
    }

    mallopt(M_MMAP_THRESHOLD, 128 << 10); /* as in a daemon, whose large tables are nearly empty */
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    signal(SIGPIPE, SIG_IGN);

    vi_rng_seed(&keys, ~seed);
    if (randombytes_set_implementation(&seeded) || sodium_init() < 0)
        abort();
    lab.world = world_new(&(struct world_config){.seed = seed, .nodes = 1});
    lab.daemon_tick = DAEMON_TICK;

    /* libuv makes a pipe for all loops with its first one, which must not end with that process. */
    if (uv_loop_init(&first_loop))
        abort();
    return true;
}
