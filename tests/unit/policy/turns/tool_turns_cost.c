/* Measures the CPU time of the representative's decisions, for tests/bench/bench_turns.py.
 *
 * Usage: turns_cost JOBS HOSTS SECONDS SEED. The jobs come within a minute, and each one that ends
 * is replaced. Every decision counts, from the first job on. */
#include <malloc.h>
#include <time.h>

#include "policy/turns/internal.h"
#include "tests/unit/policy/turns/turns_world.h"

static double *decision_us, sending_us;
static size_t n_decisions;

static double cpu_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

/* It takes the decision out of the tick, which is left with the sending. */
STAND_IN(void, turn_book_tick, struct turns *s, vi_time now)
{
    if (now < s->book->decide_at) {
        __real_turn_book_tick(s, now);
        return;
    }

    double began = cpu_us();
    turn_book_decide(s, now);
    double decided = cpu_us();
    s->book->send_at = now;
    __real_turn_book_tick(s, now);
    sending_us += cpu_us() - decided;
    *APPEND(decision_us, n_decisions) = decided - began;
}

/* Jobs have 17 vCPUs on average, so one for each host wants twice the CPUs that there are. */
static struct job *order_any(void)
{
    uint32_t need_s = (60U << below(7)) + below(60);

    return order((struct job){.nodes = 1U << below(4),
                              .vcpus = CPUS >> below(3),
                              .gib = 4,
                              .run_time_s = need_s * (1 + below(4)),
                              .need_s = need_s,
                              .asker = below(w.n_hosts)});
}

static void play(unsigned jobs, vi_time span)
{
    struct job **present = zeroed(jobs, sizeof(struct job *));

    for (vi_time began = w.now; w.now < began + span; run_for(BEAT))
        for (unsigned i = 0; i < jobs && w.now >= began + i * VI_MIN / jobs; i++)
            if (!present[i] || present[i]->stage >= IS_OVER)
                present[i] = order_any();
    free(present);
}

static void print_times(void)
{
    for (size_t i = 0; i < n_decisions; i++)
        printf("decision %.1f\n", decision_us[i]);
    printf("sending_mean_us %.1f\n", sending_us / (double)n_decisions);
}

static void print_book(const struct turns *s)
{
    const struct turn_book *b = s->book;
    unsigned in_state[TURN_STATES] = {0};
    struct turn_row row;
    size_t bytes = 0;

    for (unsigned pos = 0; turns_next_row(s, &pos, &row);)
        in_state[row.state]++;
    for (unsigned i = 0; i < b->n_jobs; i++)
        bytes += malloc_usable_size(b->order[i]) + malloc_usable_size(b->order[i]->spot) +
                 malloc_usable_size(b->order[i]->away);

    printf("running %u\nparked %u\n", in_state[TURN_RUNS], in_state[TURN_PARKED]);
    printf("waiting %u\n", in_state[TURN_WAITS]);
    printf("job_bytes %zu\n", bytes / b->n_jobs);
    printf("away_bytes %zu\nbook_bytes %zu\n", sizeof(struct turn_away), sizeof *b);
    printf("share_bytes %zu\n", sizeof(struct turn_share));
}

int main(int argc, char **argv)
{
    unsigned number[5] = {0};

    for (int i = 1; i < argc && argc == 5; i++)
        number[i] = (unsigned)strtoul(argv[i], NULL, 10);
    if (!number[1] || number[1] > JOBS_MOST / 2 || !number[2] || number[2] > HOSTS_MOST ||
        !number[3]) {
        fprintf(stderr, "usage: turns_cost JOBS HOSTS SECONDS SEED\n");
        return 2;
    }

    open_world_with(number[4], number[2], 0);
    w.loss = 0.01;
    play(number[1], number[3] * VI_SEC);
    print_times();
    print_book(w.host[0].core);
    free(decision_us);
    return close_world(NULL);
}
