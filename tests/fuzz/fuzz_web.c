/* A request's headers, and a msgpack value that becomes JSON and metrics. The first byte chooses.
 */
#include <netinet/in.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/wire.h"
#include "peer/client/cli/print.h"
#include "peer/web/access.h"
#include "peer/web/job_use.h"
#include "peer/web/metrics.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void headers(const char *text)
{
    static const struct access a = {
        .name = {"status.example"}, .n_names = 1, .token = "0123456789abcdef"};
    static const struct sockaddr_in from = {.sin_family = AF_INET};
    (void)access_host(&a, text);
    if (access_allowed(&a, (const struct sockaddr *)&from, SENDER_AWAY, text) && !strchr(text, ' '))
        abort();
}

static void answers(const char *bytes, size_t len)
{
    struct metrics_counts *counts = calloc(1, sizeof *counts);
    struct metrics_of m;
    char *text = NULL;
    FILE *out;
    msgpack_unpacked u;
    size_t used, written, off = 0;
    if (!counts || vi_wire_walk(bytes, len, 16, 100000, &used)) {
        free(counts);
        return;
    }
    out = open_memstream(&text, &written);
    if (!out)
        abort();
    msgpack_unpacked_init(&u);
    if (msgpack_unpack_next(&u, bytes, used, &off) == MSGPACK_UNPACK_SUCCESS) {
        struct job_use use = {0};

        job_use_add(&use, &u.data, 100);
        job_use_add(&use, &u.data, 200);
        m = (struct metrics_of){&u.data,        &u.data, &u.data, &u.data, &u.data,
                                &u.data,        &u.data, &u.data, &u.data, &u.data,
                                &use.sums.data, NULL,    0};
        cli_json_write(out, &u.data);
        metrics_count(counts, &u.data);
        (void)metrics_write(out, &m, counts);
        job_use_dispose(&use);
    }
    msgpack_unpacked_destroy(&u);
    fclose(out);
    free(text);
    free(counts);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *exact;
    if (size == 0 || sodium_init() < 0 || !(exact = malloc(size)))
        return 0;
    memcpy(exact, data + 1, size - 1);
    exact[size - 1] = 0;
    if (data[0] & 1)
        headers(exact);
    else
        answers(exact, size - 1);
    free(exact);
    return 0;
}
