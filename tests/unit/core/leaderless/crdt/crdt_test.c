/* core/leaderless/crdt/crdt: replicas that have met the same writes show the same, and lose
 * nothing. */
#include "base/prng.h"
#include "core/leaderless/crdt/crdt.h"
#include "harness/test.h"

#include <stdlib.h>

#define SIZE       4096
#define REPLICAS   3
#define WRITES_MAX 400
#define ALWAYS     UINT64_MAX

static const struct vector nothing = {0};

/* A merged value with its memory. */
struct value {
    uint8_t memory[SIZE];
    size_t size;
};

static struct crdt cells_in(const struct value *value)
{
    struct crdt crdt;
    REQUIRE(crdt_read(bytes_of(value->memory, value->size), &crdt));
    return crdt;
}

static void take(struct value *held,
                 const struct value *news,
                 const struct vector *had,
                 hlc_time stable)
{
    static struct value out;
    const struct crdt a = cells_in(held);
    const struct crdt b = cells_in(news);
    struct writer w = writer_of(out.memory, SIZE);
    crdt_merge(&a, &b, had, stable, &w);
    REQUIRE(!w.failed);
    out.size = writer_size(&w);
    *held = out;
}

static struct crdt_view view_of(const struct value *value, hlc_time now)
{
    const struct crdt crdt = cells_in(value);
    struct crdt_view view;
    crdt_view(&crdt, now, &view);
    return view;
}

static struct value add(const struct value *held, struct dot dot, int64_t by)
{
    static struct value delta;
    const struct crdt crdt = cells_in(held);
    struct writer w = writer_of(delta.memory, SIZE);
    REQUIRE(crdt_add(&crdt, dot, dot.hlc, by, true, &w) && !w.failed);
    delta.size = writer_size(&w);
    return delta;
}

static struct value set(const struct value *held,
                        struct dot dot,
                        const char *text,
                        hlc_time expires)
{
    static struct value delta;
    const struct crdt crdt = cells_in(held);
    const struct version version = {.dot = dot, .is_tombstone = text == NULL, .expires = expires};
    struct writer w = writer_of(delta.memory, SIZE);
    crdt_replace(&crdt, &version, text == NULL ? bytes_of(NULL, 0) : bytes_of_text(text), &w);
    REQUIRE(!w.failed);
    delta.size = writer_size(&w);
    return delta;
}

static struct value change(const struct value *held,
                           struct dot dot,
                           const char *member,
                           bool removes)
{
    static struct value delta;
    const struct crdt crdt = cells_in(held);
    const struct crdt_element element = {.name = bytes_of_text(member)};
    const struct crdt_change asked = {CRDT_ENTRY_MEMBER, removes, &element, 1};
    struct writer w = writer_of(delta.memory, SIZE);
    (void)crdt_change(&crdt, dot, &asked, &w);
    REQUIRE(!w.failed);
    delta.size = writer_size(&w);
    return delta;
}

TEST(what_two_sides_count_is_added_up)
{
    static struct value a;
    static struct value b;
    a.size = b.size = 0;
    const struct value five = add(&a, (struct dot){10, 1}, 5);
    take(&a, &five, &nothing, 0);
    const struct value seven = add(&b, (struct dot){11, 2}, 7);
    take(&b, &seven, &nothing, 0);
    const struct value minus = add(&b, (struct dot){12, 2}, -1);
    take(&b, &minus, &nothing, 0);
    take(&a, &b, &nothing, 0);
    take(&a, &b, &nothing, 0); /* Once more changes nothing. */
    EXPECT(view_of(&a, 20).kind == CRDT_STRING && view_of(&a, 20).number == 11);
}

TEST(a_set_replaces_what_its_replica_had_seen_and_no_more)
{
    static struct value a;
    static struct value b;
    a.size = b.size = 0;
    const struct value five = add(&a, (struct dot){10, 1}, 5);
    take(&a, &five, &nothing, 0);
    take(&b, &five, &nothing, 0);
    const struct value reset = set(&b, (struct dot){20, 2}, "100", 0);
    const struct value more = add(&a, (struct dot){21, 1}, 3); /* Knows nothing of it. */
    take(&a, &more, &nothing, 0);
    take(&a, &reset, &nothing, 0);
    take(&b, &reset, &nothing, 0);
    take(&b, &more, &nothing, 0);
    EXPECT(view_of(&a, 30).number == 103 && view_of(&b, 30).number == 103);
    const struct value last = add(&a, (struct dot){31, 1}, 1);
    take(&a, &last, &nothing, 0);
    EXPECT(view_of(&a, 40).number == 104);
    const struct value gone = set(&a, (struct dot){41, 1}, NULL, 0);
    take(&a, &gone, &nothing, 0);
    EXPECT(view_of(&a, 50).kind == CRDT_NOTHING);
    const struct value anew = add(&a, (struct dot){51, 1}, 2);
    take(&a, &anew, &nothing, 0);
    EXPECT(view_of(&a, 60).number == 2);
}

TEST(what_was_added_to_a_text_that_expires_goes_with_it)
{
    static struct value a;
    a.size = 0;
    struct value delta = set(&a, (struct dot){10, 1}, "1", 100);
    take(&a, &delta, &nothing, 0);
    delta = add(&a, (struct dot){20, 1}, 1);
    take(&a, &delta, &nothing, 0);
    EXPECT(view_of(&a, 99).number == 2 && view_of(&a, 99).expires == 100);
    EXPECT(view_of(&a, 100).kind == CRDT_NOTHING);
    struct version version = {0};
    const struct crdt crdt = cells_in(&a);
    crdt_describe(&crdt, &version);
    EXPECT(!version.is_tombstone && version.expires == 100);
    delta = add(&a, (struct dot){120, 1}, 7);
    take(&a, &delta, &nothing, 0);
    EXPECT(view_of(&a, 121).number == 7);
}

/* A sibling that replaces none. */
static void put_sibling(struct value *held, struct dot dot, const char *text, hlc_time expires)
{
    static struct value delta;
    static const struct crdt_context empty = {0};
    const struct crdt crdt = cells_in(held);
    const struct version version = {.dot = dot, .expires = expires};
    struct writer w = writer_of(delta.memory, SIZE);
    crdt_replace_siblings(&crdt, &version, version.dot.hlc, bytes_of_text(text), &empty, &w);
    REQUIRE(!w.failed);
    delta.size = writer_size(&w);
    take(held, &delta, &nothing, 0);
}

static void count(struct value *held, struct dot dot, int64_t by)
{
    const struct value delta = add(held, dot, by);
    take(held, &delta, &nothing, 0);
}

static hlc_time expiry_of(const struct value *value)
{
    struct version version = {0};
    const struct crdt crdt = cells_in(value);
    crdt_describe(&crdt, &version);
    return version.expires;
}

TEST(a_count_expires_with_its_sibling)
{
    static struct value a;
    a.size = 0;
    put_sibling(&a, (struct dot){10, 1}, "100", 100);
    count(&a, (struct dot){20, 1}, -1);
    count(&a, (struct dot){21, 2}, -1);
    EXPECT(view_of(&a, 99).number == 98 && view_of(&a, 99).expires == 100);
    EXPECT(view_of(&a, 100).kind == CRDT_NOTHING && expiry_of(&a) == 100);
    count(&a, (struct dot){120, 1}, 7);
    EXPECT(view_of(&a, 121).number == 7 && expiry_of(&a) == 0);
}

TEST(a_count_of_version_1_that_has_outlived_its_sibling_keeps_its_value)
{
    static struct value a;
    static struct value delta;
    a.size = 0;
    put_sibling(&a, (struct dot){10, 1}, "100", 100);
    const struct crdt crdt = cells_in(&a);
    struct writer w = writer_of(delta.memory, SIZE);
    EXPECT(crdt_add(&crdt, (struct dot){20, 1}, 20, 5, false, &w));
    delta.size = writer_size(&w);
    take(&a, &delta, &nothing, 0);
    EXPECT(view_of(&a, 100).number == 5 && expiry_of(&a) == 0);
    count(&a, (struct dot){120, 1}, 1);
    EXPECT(view_of(&a, 121).number == 6 && expiry_of(&a) == 0);
}

TEST(a_count_does_not_pass_to_an_older_sibling)
{
    static struct value a;
    a.size = 0;
    put_sibling(&a, (struct dot){10, 1}, "10", 200);
    put_sibling(&a, (struct dot){11, 1}, "20", 100);
    count(&a, (struct dot){20, 1}, 5);
    EXPECT(view_of(&a, 99).number == 25);
    EXPECT(view_of(&a, 100).number == 10 && view_of(&a, 100).expires == 200);
    count(&a, (struct dot){120, 1}, 1);
    EXPECT(view_of(&a, 199).number == 11);
    EXPECT(view_of(&a, 200).kind == CRDT_NOTHING);
}

TEST(a_key_lasts_as_long_as_its_longest_lived_sibling)
{
    static struct value a;
    a.size = 0;
    put_sibling(&a, (struct dot){10, 1}, "old", 200);
    put_sibling(&a, (struct dot){11, 1}, "new", 100);
    EXPECT(expiry_of(&a) == 200);
}

TEST(a_text_that_is_no_number_hides_what_others_have_counted_meanwhile)
{
    static struct value a;
    static struct value b;
    a.size = b.size = 0;
    const struct value text = set(&a, (struct dot){10, 1}, "hello", 0);
    const struct value five = add(&b, (struct dot){11, 2}, 5);
    take(&a, &text, &nothing, 0);
    take(&a, &five, &nothing, 0);
    const struct crdt_view view = view_of(&a, 20);
    EXPECT(view.kind == CRDT_STRING && !view.is_number);
    EXPECT(bytes_equal(view.text, bytes_of_text("hello")));
}

TEST(an_origin_whose_sum_is_full_is_told_so)
{
    static struct value a;
    static struct value out;
    a.size = 0;
    const struct value most = add(&a, (struct dot){10, 1}, INT64_MAX);
    take(&a, &most, &nothing, 0);
    const struct crdt crdt = cells_in(&a);
    struct writer w = writer_of(out.memory, SIZE);
    EXPECT(!crdt_add(&crdt, (struct dot){11, 1}, 11, 1, true, &w));
    EXPECT(crdt_add(&crdt, (struct dot){11, 2}, 11, 1, true,
                    &w)); /* Another one's: shown as the most. */
}

TEST(a_count_expires_with_its_sibling_though_its_timestamp_is_ahead_of_that_expiry)
{
    static struct value a;
    static struct value delta;
    put_sibling(&a, (struct dot){10, 1}, "100", 100);
    const struct crdt crdt = cells_in(&a);
    struct writer w = writer_of(delta.memory, SIZE);
    EXPECT(crdt_add(&crdt, (struct dot){5000, 1}, 20, 5, true, &w));
    delta.size = writer_size(&w);
    take(&a, &delta, &nothing, 0);
    EXPECT(view_of(&a, 99).number == 105 && expiry_of(&a) == 100);
    EXPECT(view_of(&a, 100).kind == CRDT_NOTHING);
}

TEST(malformed_cells_are_refused)
{
    static struct value a;
    a.size = 0;
    struct value delta = change(&a, (struct dot){10, 1}, "m", false);
    take(&a, &delta, &nothing, 0);
    delta = add(&a, (struct dot){11, 1}, 1);
    take(&a, &delta, &nothing, 0);
    struct crdt crdt;
    EXPECT(crdt_read(bytes_of(a.memory, a.size), &crdt));
    EXPECT(crdt_read(bytes_of(NULL, 0), &crdt) && crdt.bytes.size == 0);
    for (size_t size = 1; size < a.size; size++) {
        const bool is_head = size == a.size - cells_in(&a).bytes.size;
        const bool ends_with_cell = crdt_read(bytes_of(a.memory, size), &crdt);
        EXPECT(!ends_with_cell || is_head || crdt.bytes.size == 45);
    }
    a.memory[8] = 200; /* More dots than a vector has. */
    EXPECT(!crdt_read(bytes_of(a.memory, a.size), &crdt));
}

/* ---- replicas ---- */

struct write {
    struct dot dot;
    struct value delta;
};

struct replica {
    struct value value;
    struct vector applied;
    size_t next[REPLICAS]; /* Write of each origin that is due here. */
};

struct run {
    struct prng prng;
    struct replica replicas[REPLICAS];
    struct write *writes[REPLICAS]; /* Of each origin, in its order. */
    size_t counts[REPLICAS];
    hlc_time time;
    int64_t added;
};

static hlc_time stable_time(const struct run *run)
{
    hlc_time least = UINT64_MAX;
    for (size_t i = 0; i < REPLICAS; i++) {
        for (size_t k = 0; k < REPLICAS; k++) {
            const size_t next = run->replicas[i].next[k];
            const hlc_time low =
                next < run->counts[k] ? run->writes[k][next].dot.hlc - 1 : run->time;
            least = low < least ? low : least;
        }
    }
    return least;
}

static void deliver(struct run *run, size_t to, size_t from)
{
    struct replica *replica = &run->replicas[to];
    const struct write *write = &run->writes[from][replica->next[from]++];
    take(&replica->value, &write->delta, &replica->applied, stable_time(run));
    REQUIRE(vector_raise(&replica->applied, write->dot));
}

static void write_one(struct run *run, size_t at)
{
    struct replica *replica = &run->replicas[at];
    struct write *write = &run->writes[at][run->counts[at]];
    write->dot = (struct dot){++run->time, (origin_id)(at + 1)};
    const uint64_t kind = prng_below(&run->prng, 3);
    if (kind == 0) {
        const int64_t by = (int64_t)prng_below(&run->prng, 9) - 4;
        write->delta = add(&replica->value, write->dot, by);
        run->added += by;
    } else {
        const char member[] = {(char)('a' + prng_below(&run->prng, 8)), '\0'};
        write->delta = change(&replica->value, write->dot, member, kind == 2);
    }
    run->counts[at]++;
    deliver(run, at, at);
}

static void step(struct run *run)
{
    const size_t a = prng_below(&run->prng, REPLICAS);
    const size_t b = prng_below(&run->prng, REPLICAS);
    const uint64_t what = prng_below(&run->prng, 8);
    if (what < 3 && run->counts[a] < WRITES_MAX) {
        write_one(run, a);
    } else if (what < 7 && run->replicas[a].next[b] < run->counts[b]) {
        deliver(run, a, b);
    } else if (a != b) { /* Read repair. */
        take(&run->replicas[a].value, &run->replicas[b].value, &run->replicas[a].applied,
             stable_time(run));
    }
}

static void make_writes(struct write *writes[REPLICAS])
{
    for (size_t i = 0; i < REPLICAS; i++) {
        writes[i] = calloc(WRITES_MAX, sizeof *writes[i]);
        REQUIRE(writes[i] != NULL);
    }
}

static void free_writes(struct write *writes[REPLICAS])
{
    for (size_t i = 0; i < REPLICAS; i++) {
        free(writes[i]);
    }
}

static void deliver_all(struct run *run, size_t to)
{
    for (size_t from = 0; from < REPLICAS; from++) {
        while (run->replicas[to].next[from] < run->counts[from]) {
            deliver(run, to, from);
        }
    }
}

TEST(replicas_that_have_met_the_same_writes_show_the_same)
{
    static struct run run;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        memset(&run, 0, sizeof run);
        prng_init(&run.prng, seed);
        make_writes(run.writes);
        for (size_t i = 0; i < 600; i++) {
            step(&run);
        }
        for (size_t i = 0; i < REPLICAS; i++) {
            deliver_all(&run, i);
            const struct crdt_view view = view_of(&run.replicas[i].value, ALWAYS);
            const struct crdt_view first = view_of(&run.replicas[0].value, ALWAYS);
            EXPECT(view.number == run.added);
            EXPECT(view.member_count == first.member_count);
        }
        free_writes(run.writes);
    }
}

/* ---- siblings ---- */

#define TEXTS_MAX 400

struct sibling_run {
    struct prng prng;
    struct replica replicas[REPLICAS];
    struct write *writes[REPLICAS];
    size_t counts[REPLICAS];
    hlc_time time;
    bool is_replaced[TEXTS_MAX + 1]; /* By time: somebody who had read it has written. */
    bool is_text[TEXTS_MAX + 1];
};

/* Writes a text, or deletes, with a context that some replica gave out, maybe long ago. */
static void write_sibling(struct sibling_run *run, size_t at, const struct crdt_context *context)
{
    struct replica *replica = &run->replicas[at];
    struct write *write = &run->writes[at][run->counts[at]++];
    const struct crdt held = cells_in(&replica->value);
    const struct version version = {.dot = {++run->time, (origin_id)(at + 1)},
                                    .is_tombstone = prng_chance(&run->prng, 1, 5)};
    struct writer w = writer_of(write->delta.memory, SIZE);
    crdt_replace_siblings(&held, &version, version.dot.hlc, bytes_of_text("text"), context, &w);
    REQUIRE(!w.failed);
    write->dot = version.dot;
    write->delta.size = writer_size(&w);
    run->is_text[run->time] = !version.is_tombstone;
    for (size_t i = 0; i < context->count; i++) {
        run->is_replaced[context->dots[i].hlc] = true;
    }
    take(&replica->value, &write->delta, &replica->applied, 0);
    REQUIRE(vector_raise(&replica->applied, write->dot));
    replica->next[at]++;
}

static void pass_on(struct sibling_run *run, size_t to, size_t from)
{
    struct replica *replica = &run->replicas[to];
    const struct write *write = &run->writes[from][replica->next[from]++];
    take(&replica->value, &write->delta, &replica->applied, 0);
    REQUIRE(vector_raise(&replica->applied, write->dot));
}

static void pass_all_on(struct sibling_run *run, size_t to)
{
    for (size_t from = 0; from < REPLICAS; from++) {
        while (run->replicas[to].next[from] < run->counts[from]) {
            pass_on(run, to, from);
        }
    }
}

static void write_read_or_pass_on(struct sibling_run *run, struct crdt_context *context)
{
    const size_t a = prng_below(&run->prng, REPLICAS);
    const size_t b = prng_below(&run->prng, REPLICAS);
    const uint64_t what = prng_below(&run->prng, 6);
    if (what == 0 && run->time < TEXTS_MAX) {
        write_sibling(run, a, context);
    } else if (what < 3) {
        const struct crdt crdt = cells_in(&run->replicas[a].value);
        crdt_context_of(&crdt, 0, context);
    } else if (run->replicas[a].next[b] < run->counts[b]) {
        pass_on(run, a, b);
    }
}

/* Returns false when a replica shows anything but the texts that nobody has replaced. */
static bool shows_siblings(const struct sibling_run *run, const struct replica *replica)
{
    struct crdt_context context;
    const struct crdt crdt = cells_in(&replica->value);
    size_t at = 0;
    crdt_context_of(&crdt, ALWAYS, &context);
    for (hlc_time time = 1; time <= run->time; time++) {
        if (run->is_text[time] && !run->is_replaced[time]) {
            if (at == context.count || context.dots[at++].hlc != time) {
                return false;
            }
        }
    }
    return at == context.count;
}

TEST(siblings_are_exactly_the_texts_that_nobody_had_read_and_replaced)
{
    static struct sibling_run run;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        memset(&run, 0, sizeof run);
        prng_init(&run.prng, seed);
        struct crdt_context contexts[4] = {{0}};
        make_writes(run.writes);
        for (size_t i = 0; i < 300; i++) {
            write_read_or_pass_on(&run, &contexts[prng_below(&run.prng, 4)]);
        }
        for (size_t i = 0; i < REPLICAS; i++) {
            pass_all_on(&run, i);
            EXPECT(shows_siblings(&run, &run.replicas[i]));
        }
        free_writes(run.writes);
    }
}

TEST(a_context_is_a_text_that_cannot_be_mangled_unnoticed_into_none)
{
    const struct crdt_context context = {.count = 3, .dots = {{5, 1}, {5, 2}, {UINT64_MAX, 3}}};
    struct crdt_context parsed;
    char text[CRDT_CONTEXT_TEXT_MAX];
    const size_t size = crdt_context_print(&context, text);
    EXPECT(crdt_context_parse(bytes_of(text, size), &parsed) && parsed.count == 3);
    EXPECT(dot_compare(parsed.dots[2], context.dots[2]) == 0);
    EXPECT(crdt_context_parse(bytes_of(NULL, 0), &parsed) && parsed.count == 0);
    const char *wrong[] = {"1",           "1.",      ".1",      "1.0",  "1.5_",
                           "1.5_1.5",     "2.5_1.5", "g.5",     "1.5 ", "1.10000000000000000",
                           "100000000.1", "_",       "1.5__2.5"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(!crdt_context_parse(bytes_of_text(wrong[i]), &parsed));
    }
}

/* One replica may hold a key as a plain version, and another as cells. */
TEST(texts_are_ordered_as_plain_versions_are)
{
    static struct value held;
    static struct value delta;
    struct prng prng;
    prng_init(&prng, 1);
    struct version newest = {0};
    for (hlc_time time = 10; time < 1000; time++) {
        struct version version = {.dot = {time, 1}, .is_tombstone = prng_chance(&prng, 1, 3)};
        if (prng_chance(&prng, 2, 3)) {
            version.stamp = (struct dot){time - prng_between(&prng, 1, 5), 2};
        }
        struct writer w = writer_of(delta.memory, SIZE);
        crdt_of_version(&version, bytes_of(NULL, 0), &w);
        delta.size = writer_size(&w);
        take(&held, &delta, &nothing, 0);
        newest = version_replaces(&newest, &version, &nothing) ? version : newest;
        const struct crdt crdt = cells_in(&held);
        const struct version text = crdt_text_version(&crdt);
        EXPECT(version_compare(&text, &newest) == 0);
    }
}

TEST(adopted_entries_of_each_kind_are_read_back_and_truncated_ones_refused)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 500; round++) {
        const struct crdt_entry entry = {
            .kind = (enum crdt_entry_kind)prng_between(&prng, CRDT_ENTRY_TEXT, CRDT_ENTRY_COVER),
            .dot = {prng_next(&prng) | 1, 1},
            .adopted = {prng_next(&prng) | 1, (origin_id)prng_next(&prng)},
            .born = {prng_below(&prng, 2), 1},
            .began = round % 2 == 0 ? 0 : prng_below(&prng, 2)};
        if (entry.began != 0 && entry.kind != CRDT_ENTRY_COUNTER) {
            continue;
        }
        uint8_t bytes[128];
        struct writer w = writer_of(bytes, sizeof bytes);
        struct crdt_entry back;
        crdt_write(&w, &entry);
        struct reader r = reader_of(bytes_of(bytes, writer_size(&w)));
        REQUIRE(crdt_next(&r, &back) && reader_is_done(&r));
        EXPECT(back.kind == entry.kind && dot_compare(back.dot, entry.dot) == 0);
        EXPECT(dot_compare(back.adopted, entry.adopted) == 0);
        r = reader_of(bytes_of(bytes, prng_below(&prng, writer_size(&w))));
        EXPECT(!crdt_next(&r, &back));
    }
}

/* Returns how many bytes of entries a replica with the vector `had` keeps of an old tombstone that
 * was adopted at the time 100. */
static size_t kept_of_adopted(const struct vector *had, hlc_time stable)
{
    const struct crdt_entry entry = {
        .kind = CRDT_ENTRY_MEMBER, .is_gone = true, .dot = {10, 1}, .adopted = {100, 2}};
    uint8_t delta[128];
    uint8_t merged[128];
    struct crdt crdt;
    struct writer w = writer_of(delta, sizeof delta);
    crdt_write_head(&w, entry.adopted);
    crdt_write(&w, &entry);
    REQUIRE(crdt_read(bytes_of(delta, writer_size(&w)), &crdt));
    w = writer_of(merged, sizeof merged);
    crdt_merge(&(struct crdt){0}, &crdt, had, stable, &w);
    REQUIRE(crdt_read(bytes_of(merged, writer_size(&w)), &crdt));
    return crdt.bytes.size;
}

TEST(vectors_and_the_stable_time_apply_to_the_write_that_adopted_an_entry)
{
    EXPECT(kept_of_adopted(&(struct vector){.floor = 99}, 99) > 0);
    EXPECT(kept_of_adopted(&(struct vector){.floor = 100}, 0) == 0);
    EXPECT(kept_of_adopted(&(struct vector){0}, 100) == 0);
}
