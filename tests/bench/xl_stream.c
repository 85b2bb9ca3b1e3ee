/* What `xl migrate` does with a guest's memory, for a simulated guest that has dumps.
 *
 *   xl_stream send FOLDER WORDS COMMAND   makes the guest, and writes its stream into the command
 *   xl_stream receive FOLDER WORDS        reads the stream from the standard input
 *
 * FOLDER is a simulated host's and WORDS are those of `create` (xen/simulated/simulated.h). Each
 * prints a line `EVENT SECONDS` when the migration has begun, the guest is suspended, it has
 * arrived, and the command has ended. The clock is the machine's. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "xen/simulated/memory.h"

/* From libxc's simple_precopy_policy(). */
#define ROUNDS_MAX 5
#define FEW_PAGES  50

static struct sim host;
static struct sim_guest guest;

static void must(bool good, const char *what)
{
    if (!good) {
        fprintf(stderr, "xl_stream: %s\n", what);
        exit(1);
    }
}

static double now(void)
{
    return (double)uv_hrtime() / 1e9;
}

static void say(const char *event)
{
    printf("%s %.6f\n", event, now());
    fflush(stdout);
}

static void write_piece(const struct sim_transfer *x, int fd, size_t len)
{
    for (size_t at = 0; at < len;) {
        ssize_t n = sim_transfer_write(x, fd, at);

        must(n > 0, "the stream is broken");
        at += (size_t)n;
    }
}

/* Returns the bytes that the guest has dirtied meanwhile. */
static uint64_t send_round(struct sim_transfer *x, int fd, uint64_t left)
{
    double began = now();

    while (left) {
        size_t len;
        uint64_t sent = sim_transfer_pages(x, left, &len);

        write_piece(x, fd, len);
        left -= sent < left ? sent : left;
    }

    uint64_t dirtied = (uint64_t)((now() - began) * (double)guest.cfg.load.dirty_kb_s * 1024);
    return dirtied < x->changing ? dirtied : x->changing;
}

static void send_guest(const char *command)
{
    const uint8_t registers[8] = {0};
    char why[SIM_DETAIL];
    size_t len;

    must(!sim_memory_create(&host, &guest, why, sizeof why), why);
    struct sim_transfer *x = sim_transfer_out(&host, &guest, &len);
    must(x, "out of memory");

    say("begun");
    FILE *pipe = popen(command, "w"); /* NOLINT(cert-env33-c): as xl runs its transport */
    must(pipe, "the command can't be run");
    write_piece(x, fileno(pipe), len);

    uint64_t left = x->bytes;
    for (unsigned round = 0; round < ROUNDS_MAX && left >= FEW_PAGES * SIM_PAGE; round++)
        left = send_round(x, fileno(pipe), left);

    say("suspended");
    send_round(x, fileno(pipe), left);
    sim_writer_context(&x->writer, registers, sizeof registers);
    write_piece(x, fileno(pipe), sim_writer_end(&x->writer));
    must(!pclose(pipe), "the command has failed");
    say("ended");
}

static void receive_guest(void)
{
    struct hv_description d = {.uuid = guest.cfg.uuid, .max_kb = guest.cfg.max_kb};
    struct sim_transfer *x = sim_transfer_in(&host, &d);
    enum stream_check_status status = STREAM_MORE;
    uint8_t buffer[SIM_PAGE];

    must(x, "the guest's memory can't be made");
    madvise(x->reader.memory, d.max_kb * 1024, MADV_POPULATE_READ); /* as `reserve` would have */

    while (status == STREAM_MORE) {
        size_t room = sizeof buffer;
        uint8_t *pages = sim_reader_room(&x->reader, &room);
        ssize_t n = read(STDIN_FILENO, pages ? pages : buffer, room);

        must(n > 0, "the stream is broken");
        status = sim_reader_take(&x->reader, pages ? pages : buffer, (size_t)n);
    }
    must(status == STREAM_DONE, "the stream is malformed");
    say("arrived");
}

int main(int argc, char **argv)
{
    const struct sim_host_config config = {.cpus = 1};
    bool sends = argc == 5 && !strcmp(argv[1], "send");
    char why[SIM_DETAIL];

    must(sends || (argc == 4 && !strcmp(argv[1], "receive")),
         "use `send FOLDER WORDS COMMAND` or `receive FOLDER WORDS`");
    signal(SIGPIPE, SIG_IGN);

    snprintf(host.dir, sizeof host.dir, "%s", argv[2]);
    host.loop = uv_default_loop();
    host.model = sim_model_new(&config, 0);
    must(host.model, "out of memory");
    sim_text_defaults(&guest);
    must(!sim_text_read(&guest, argv[3], why, sizeof why), why);

    if (sends)
        send_guest(argv[4]);
    else
        receive_guest();
    return 0;
}
