/* Each message about gains fits into a call and comes back as it was. No part of one passes. */
#include <string.h>

#include "peer/base/rng.h"
#include "peer/daemon/gains/wire.h"
#include "peer/daemon/net/call.h"
#include "tests/unit/unit.h"

static struct vi_rng rng;

static unsigned up_to(unsigned most)
{
    return vi_rng_u64(&rng) % 2 ? most : (unsigned)(vi_rng_u64(&rng) % (most + 1));
}

static double share(unsigned most)
{
    return (double)up_to(1000 * most) / 1000;
}

static void name(char *out, unsigned cap)
{
    memset(out, 'n', up_to(cap - 1));
}

static void fill(struct gain *g)
{
    g->state = GAIN_MEASURING + up_to(GAIN_RESTARTED - GAIN_MEASURING);
    g->at = (vi_time)(vi_rng_u64(&rng) >> 1);
    g->before = share(1);
    g->expected = share(GAIN_EXPECTED_MOST);
    g->measured = share(1);
    g->span_s = up_to(GAIN_SPAN_MOST_S);
    name(g->domain, sizeof g->domain);
    name(g->who, sizeof g->who);
}

static union any {
    struct gain_message message;
    struct gain_reading reading;
    struct gain_list list;
    struct gain_record record;
} is, back;

static int pass(const struct codec *c)
{
    uint8_t b[CALL_BODY_MAX];
    int len = codec_encode(c, &is, b, sizeof b);

    assert_true(len > 0);
    for (int cut = 0; cut < len; cut++)
        assert_true(codec_decode(c, &back, b, (size_t)cut) < 0);
    return codec_decode(c, &back, b, (size_t)len);
}

static void comes_back(const struct codec *c, size_t size)
{
    assert_int_equal(pass(c), 0);
    assert_memory_equal(&is, &back, size);
    memset(&is, 0, sizeof is);
}

static void all_come_back(void **unused)
{
    (void)unused;
    vi_rng_seed(&rng, 1);
    for (unsigned round = 0; round < 200; round++) {
        is.message.what = GAIN_ANNOUNCED + up_to(GAIN_LIST - GAIN_ANNOUNCED);
        vi_rng_id(&rng, &is.message.env);
        vi_rng_id(&rng, &is.message.to);
        name(is.message.domain, GAIN_NAME);
        is.message.before = share(1);
        is.message.expected = share(GAIN_EXPECTED_MOST);
        is.message.span_s = up_to(GAIN_SPAN_MOST_S);
        comes_back(&gain_message_codec, sizeof is.message);

        is.reading.migrating = up_to(1);
        is.reading.running = up_to(1);
        is.reading.young = up_to(1);
        is.reading.share = share(1);
        name(is.reading.guest, GAIN_NAME);
        comes_back(&gain_reading_codec, sizeof is.reading);

        is.list.n = up_to(GAIN_TOLD);
        for (unsigned i = 0; i < is.list.n; i++)
            fill(&is.list.gain[i]);
        comes_back(&gain_list_codec, sizeof is.list);

        vi_rng_id(&rng, &is.record.env);
        name(is.record.name, GAIN_NAME);
        fill(&is.record.gain);
        comes_back(&gain_record_codec, sizeof is.record);
    }
}

static void nonsense_is_refused(void **unused)
{
    (void)unused;
    is.reading = (struct gain_reading){.share = 1.01};
    assert_true(pass(&gain_reading_codec) < 0);
    is.reading = (struct gain_reading){.guest = "\033[2J"};
    assert_true(pass(&gain_reading_codec) < 0);
    is.message = (struct gain_message){.what = GAIN_READ, .span_s = GAIN_SPAN_MOST_S + 1};
    assert_true(pass(&gain_message_codec) < 0);
    is.list = (struct gain_list){1, {{.state = GAIN_RESTARTED + 1}}};
    assert_true(pass(&gain_list_codec) < 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_come_back),
                                       cmocka_unit_test(nonsense_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
