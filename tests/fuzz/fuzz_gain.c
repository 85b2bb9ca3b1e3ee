/* What hosts tell each other about a move's gain. Whatever is accepted can be measured, stored and
 * put into words. */
#include <stdlib.h>

#include "peer/daemon/gains/tally.h"
#include "peer/daemon/gains/words.h"

static struct tally tally;

static void show(const struct gain *g)
{
    struct gain_record r = {.gain = *g};
    uint8_t b[GAIN_RECORD_MAX];
    char text[GAIN_TEXT];
    int len = encode_as(gain_record, &r, b, sizeof b);

    if (len < 0 || decode_as(gain_record, &r, b, (size_t)len) || !gain_fields(g).n_words ||
        !gain_text(g, "job", text)[0])
        abort();
}

static void measure(const struct gain_message *m, const struct gain_reading *all)
{
    struct gain_message came = *m;
    struct tally_round r;
    struct gain_list list;

    came.what = GAIN_CAME;
    tally = (struct tally){.span_s = GAIN_SPAN_MOST_S};
    (void)tally_report(&tally, VI_HOUR, VI_HOUR, m, "job");
    (void)tally_report(&tally, VI_HOUR, VI_HOUR, &came, "job");
    for (vi_time now = VI_HOUR; now < 2 * TALLY_LONGEST; now += VI_HOUR)
        if (tally_round_due(&tally, now, &r)) {
            r.all = *all;
            tally_round_ended(&tally, now, &r);
        }

    tally_list(&tally, &m->env, &list);
    if (list.n != 1 || list.gain[0].state == GAIN_MEASURING)
        abort();
    show(&list.gain[0]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct gain_message m;
    struct gain_reading reading;
    struct gain_list list;
    struct gain_record record;

    if (!decode_as(gain_message, &m, data, size) && m.what < GAIN_READ)
        measure(&m, &(struct gain_reading){.share = 1});
    if (!decode_as(gain_reading, &reading, data, size))
        measure(&(struct gain_message){.what = GAIN_BEGINS}, &reading);
    if (!decode_as(gain_list, &list, data, size))
        for (unsigned i = 0; i < list.n; i++)
            show(&list.gain[i]);
    if (!decode_as(gain_record, &record, data, size))
        show(&record.gain);
    return 0;
}
