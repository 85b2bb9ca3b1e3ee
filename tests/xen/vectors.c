/* For a guest: adds for ever with the best vector instructions that it sees at its start, and says
 * so every second. It dies if a host lacks them. */
#include <stdio.h>
#include <time.h>

typedef unsigned vector __attribute__((vector_size(32)));

static volatile vector sum;

__attribute__((target("sse4.1"))) static void add_by_sse4(void)
{
    sum = sum * sum + (vector){1, 2, 3, 4, 5, 6, 7, 8};
}

static void add_by_sse2(void)
{
    sum = sum * sum + (vector){1, 2, 3, 4, 5, 6, 7, 8};
}

int main(void)
{
    const int has_sse4 = __builtin_cpu_supports("sse4.1");

    for (unsigned second = 0;; second++) {
        for (time_t began = time(NULL); time(NULL) == began;)
            for (int i = 0; i < 10000; i++)
                (has_sse4 ? add_by_sse4 : add_by_sse2)();
        printf("adds by %s: %u\n", has_sse4 ? "sse4" : "sse2", second);
        fflush(stdout);
    }
}
