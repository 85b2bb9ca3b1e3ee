/* heartbeat FILE: wakes every 20 ms, as a service that must answer in time does. Whenever FILE is
 * missing, it makes it, with its longest pause since the last time, in seconds. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define BEAT_US 20000

static double seconds(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

int main(int argc, char **argv)
{
    double last = seconds(), longest = 0;

    while (argc == 2) {
        usleep(BEAT_US);
        FILE *file = access(argv[1], F_OK) ? fopen(argv[1], "w") : NULL;
        double now = seconds();

        if (now - last > longest)
            longest = now - last;
        last = now;
        if (file) {
            fprintf(file, "%.3f\n", longest);
            fclose(file);
            longest = 0;
        }
    }
    fputs("usage: heartbeat FILE\n", stderr);
    return 2;
}
