/* sim/workload/expiring: from when on a value may be gone, whatever the clocks of the run do; and
 * that each command says what its operation means. */
#include "harness/test.h"
#include "sim/workload/expiring.h"

#include <stdlib.h>
#include <string.h>

#define MS0 UINT64_C(1767225600000)

static struct operation *operation_of(enum history_kind kind, enum operation_form form)
{
    static struct operation operation;
    memset(&operation, 0, sizeof operation);
    operation.kind = kind;
    operation.form = form;
    operation.class = KEY_EXPIRING;
    operation.ttl_ms = 100;
    operation.expires_at_ms = MS0 + 100;
    memcpy(operation.key, "t1", 3);
    operation.argument_size = 3;
    memcpy(operation.argument, "v7.", 3);
    return &operation;
}

/* How many values have been said to be able to vanish when a clock has said `high_ms`, and one was
 * `behind_ms` behind at the most. */
static size_t told(enum operation_form form, uint64_t high_ms, uint64_t behind_ms)
{
    struct expiring expiring;
    struct history *history = history_new();
    expiring_init(&expiring);
    expiring_asked(&expiring, operation_of(HISTORY_WRITE, form), MS0);
    expiring_read_clock(&expiring, MS0 + behind_ms, MS0);
    expiring_read_clock(&expiring, high_ms, high_ms);
    expiring_record_expiries(&expiring, history, 5);
    const size_t count = history_count(history);
    expiring_record_expiries(&expiring, history, 6);
    REQUIRE(history_count(history) == count); /* Once for each value. */
    history_free(history);
    expiring_deinit(&expiring);
    return count;
}

TEST(a_value_may_vanish_when_some_clock_has_passed_its_time)
{
    EXPECT(told(FORM_PX, MS0 + 98, 0) == 0);
    EXPECT(told(FORM_PX, MS0 + 99, 0) == 1); /* Hybrid clocks may count a little beyond. */
    EXPECT(told(FORM_PX, MS0 + 50, 0) == 0);
    EXPECT(told(FORM_PXAT, MS0 + 98, 0) == 0);
    EXPECT(told(FORM_PXAT, MS0 + 99, 0) == 1);
    EXPECT(told(FORM_KEEP, MS0, 0) == 1); /* What it keeps is anybody's guess. */
    EXPECT(told(FORM_PLAIN, MS0 + 1000, 0) == 0);
}

TEST(a_clock_that_was_behind_may_have_stamped_the_value)
{
    EXPECT(told(FORM_PX, MS0 + 50, 50) == 1);
    EXPECT(told(FORM_PX, MS0 + 48, 50) == 0);
    EXPECT(told(FORM_PXAT, MS0 + 50, 50) == 0); /* It is said when. */
}

TEST(without_a_reading_nothing_vanishes)
{
    struct expiring expiring;
    struct history *history = history_new();
    expiring_init(&expiring);
    expiring_asked(&expiring, operation_of(HISTORY_ADD, FORM_PX), MS0);
    expiring_record_expiries(&expiring, history, 5);
    EXPECT(history_count(history) == 0);
    expiring_read_clock(&expiring, MS0 + 200, MS0 + 200);
    expiring_record_expiries(&expiring, history, 6);
    struct buf out = {0};
    history_write(history, &out);
    const char *wanted = "quorate-history 1\n"
                         "4294967295 expiry pending 0 t1 % v7. % 6 0 0 0\n";
    EXPECT(bytes_equal(buf_bytes(&out), bytes_of_text(wanted)));
    buf_deinit(&out);
    history_free(history);
    expiring_deinit(&expiring);
}

static bool is_encoded(enum history_kind kind, enum operation_form form, const char *wanted)
{
    struct buf out = {0};
    struct buf words = {0};
    char text[256] = "";
    char *rest = NULL;
    operation_encode(operation_of(kind, form), &out);
    REQUIRE(buf_size(&out) < sizeof text);
    memcpy(text, buf_bytes(&out).data, buf_size(&out));
    size_t count = 0;
    char *line = strtok_r(text, "\r\n", &rest);
    REQUIRE(line != NULL);
    int64_t announced = 0;
    REQUIRE(bytes_to_int64(bytes_of_text(line + 1), &announced));
    for (line = strtok_r(NULL, "\r\n", &rest); line != NULL; line = strtok_r(NULL, "\r\n", &rest)) {
        if (line[0] != '$') {
            buf_append_text(&words, count++ == 0 ? "" : " ");
            buf_append_text(&words, line);
        }
    }
    const bool same = bytes_equal(buf_bytes(&words), bytes_of_text(wanted));
    buf_deinit(&words);
    buf_deinit(&out);
    return same && count == (size_t)announced;
}

TEST(each_form_has_its_words)
{
    EXPECT(is_encoded(HISTORY_WRITE, FORM_PX, "SET t1 v7. PX 100"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_PXAT, "SET t1 v7. PXAT 1767225600100"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_KEEP, "SET t1 v7. KEEPTTL"));
    EXPECT(is_encoded(HISTORY_ADD, FORM_PLAIN, "SET t1 v7. NX"));
    EXPECT(is_encoded(HISTORY_ADD, FORM_PX, "SET t1 v7. NX PX 100"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_EXPIRE_GT, "PEXPIRE t1 100 GT"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_PERSIST, "PERSIST t1"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_PUSH, "RPUSH t1 100"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_EXPIRE, "PEXPIRE t1 100"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_POP, "LPOP t1"));
    EXPECT(is_encoded(HISTORY_WRITE, FORM_CROWD, "SET t1 100 PXAT 1767225604000"));
    EXPECT(is_encoded(HISTORY_READ, FORM_LOOK, "GET t1"));
}

TEST(only_keys_of_their_class_expire_and_only_when_the_run_has_them)
{
    static struct workload workload;
    static struct operation operation;
    struct sim_options options = {0};
    sim_options_plain(&options, 3);
    options.keys_per_class = 2;
    for (uint32_t ttl_ms = 0; ttl_ms <= 1000; ttl_ms += 1000) {
        options.ttl_max_ms = ttl_ms;
        workload_init(&workload, 3, &options);
        EXPECT(workload_key_count(&workload) == (ttl_ms > 0 ? 10 : 8));
        size_t forms[FORM_LOOK + 1] = {0};
        for (int i = 0; i < 3000; i++) {
            workload_draw(&workload, &operation, 1, 1000);
            forms[operation.form]++;
            EXPECT(operation.form == FORM_PLAIN || operation.class == KEY_EXPIRING);
            EXPECT(operation.kind != HISTORY_ADD || operation.key[0] == 't');
            EXPECT(operation.ttl_ms <= ttl_ms);
            EXPECT(operation_is_checked(&operation) == (operation.form < FORM_EXPIRE_GT) ||
                   operation.is_local);
        }
        for (size_t form = FORM_PX; form <= FORM_LOOK; form++) {
            EXPECT((forms[form] > 0) == (ttl_ms > 0));
        }
        workload_deinit(&workload);
    }
}
