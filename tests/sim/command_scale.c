/* violin-sim scale: many peers, some of whose hosts get hot. */
#include "tests/sim/command.h"

#include <stdio.h>
#include <sys/resource.h>

#include "gossip/gossip.h"
#include "tests/sim/peers/scale.h"

static void print(const struct scale_result *r)
{
    struct rusage used;
    double sum = 0;

    printf("unserved_most_pct %.0f\nresolved_s %.1f\nfirst_leaves_s %.2f\nmoves_before %u\nmoves "
           "%u\nmost_moves_of_a_host %u\n"
           "returns %u\ndestination_fullest_pct %.1f\ndestinations_over_range "
           "%u\ndestinations_over %u\nmost_arrivals %u\n",
           r->unserved_pct, r->resolved_s, r->first_leaves_s, r->moves_before, r->moves,
           r->most_moves, r->returns, r->fullest_pct, r->over_range, r->over, r->most_arrivals);
    for (unsigned k = 0; k < VIOLIN_CHANNELS; k++) {
        printf("%s_bytes_per_host_s %.1f\n", violin_channels[k], r->bytes[k]);
        sum += r->bytes[k];
    }
    getrusage(RUSAGE_SELF, &used);
    printf("fresh_summaries %.0f\nmemory_gb %.2f\n", r->fresh, (double)used.ru_maxrss * 1024 / 1e9);
    printf("bytes_per_host_s %.1f\nbusy_bytes_per_host_s %.1f\nevaluation_median_ns "
           "%.0f\nevaluation_p99_ns %.0f\nchoosing_median_ns %.0f\n"
           "summary_age_p50_s %.1f\nsummary_age_p99_s %.1f\ntrace %016llx\n",
           sum, r->busy_bytes, r->ns_median, r->ns_p99, r->look_ns, r->age_s, r->age_p99_s,
           (unsigned long long)r->hash);
}

int command_scale(int argc, char **argv)
{
    struct scale_config c;
    struct scale_result r;
    const struct command_option options[] = {
        {"--events", .flag = &c.events},
        {"--seed", .seed = &c.seed},
        {"--domains", .whole = &c.domains, .least = 1, .most = 100},
        {"--hosts", .whole = &c.hosts, .least = 2, .most = 1000},
        {"--layers", .whole = &c.layers, .least = 1, .most = VIOLIN_LAYERS},
        {"--roomy", .whole = &c.roomy},
        {"--guests", .whole = &c.guests, .least = 1, .most = 40},
        {"--hot", .whole = &c.hot},
        {"--hot-domains", .whole = &c.hot_domains},
        {"--hot-guests", .whole = &c.hot_guests},
        {"--base", .real = &c.base, .most = 1, .shown = "CPUS"},
        {"--wants", .real = &c.wants, .most = 1, .shown = "CPUS"},
        {"--noise", .real = &c.noise, .most = 1, .shown = "CPUS"},
        {"--before", .seconds = &c.before, .least = 1},
        {"--after", .seconds = &c.after, .least = 1},
        {"--period", .seconds = &c.period, .least = 1},
        {0}};

    scale_config_init(&c, 1);
    c.measure = true;
    if (command_options(argc, argv, options, NULL, 0))
        return command_usage("scale", options);
    if (c.layers > 1 &&
        (c.domains > 1 || c.hosts * c.layers > GOSSIP_MEMBERS_MAX || c.before < VI_MIN)) {
        fprintf(stderr,
                "violin-sim: `--layers` needs one domain of at most %d hosts in all, and "
                "`--before` of at least 60\n",
                GOSSIP_MEMBERS_MAX);
        return 2;
    }
    if (!scale_run(&c, &r)) {
        fprintf(stderr, "violin-sim: a table had no room, or no summary came\n");
        return 2;
    }
    print(&r);
    return 0;
}
