/* core/leaderless/crdt/cover: a deletion applies to writes that arrive after it, in any order. */
#include "base/prng.h"
#include "core/leaderless/crdt/cover.h"
#include "harness/test.h"

#define SIZE     16384
#define REPLICAS 3
#define WRITES   90
#define ALWAYS   UINT64_MAX

struct value {
    uint8_t memory[SIZE];
    size_t size;
};

enum deed { INCREMENT, ADD_MEMBER, ADD_SIBLING, DELETE };

struct write {
    enum deed deed;
    struct dot dot;
    bool is_void; /* A deletion had it in its past. */
    struct value delta;
};

struct replica {
    struct value value;
    struct vector applied;
};

struct run {
    struct prng prng;
    size_t checkpoints_max;
    struct replica replicas[REPLICAS];
    struct write writes[WRITES + REPLICAS];
    size_t count;
};

static struct crdt cells_in(const struct value *value)
{
    struct crdt crdt;
    REQUIRE(crdt_read(bytes_of(value->memory, value->size), &crdt));
    return crdt;
}

static void take(struct replica *replica, const struct value *news, hlc_time stable)
{
    static struct value out;
    const struct crdt held = cells_in(&replica->value);
    const struct crdt added = cells_in(news);
    struct writer w = writer_of(out.memory, SIZE);
    crdt_merge(&held, &added, &replica->applied, stable, &w);
    REQUIRE(!w.failed);
    out.size = writer_size(&w);
    replica->value = out;
}

/* The next write of that origin that the replica lacks; false when there is none. */
static bool deliver(struct run *run, size_t to, origin_id origin)
{
    struct replica *replica = &run->replicas[to];
    for (size_t i = 0; i < run->count; i++) {
        const struct write *write = &run->writes[i];
        if (write->dot.origin == origin && !vector_covers(&replica->applied, write->dot)) {
            take(replica, &write->delta, 0);
            REQUIRE(vector_raise(&replica->applied, write->dot));
            return true;
        }
    }
    return false;
}

/* By a client that has seen all that a random replica has. */
static void make_deletion(struct run *run, size_t at, struct dot dot, struct writer *w)
{
    const struct replica *replica = &run->replicas[at];
    const struct vector *past = &run->replicas[prng_below(&run->prng, REPLICAS)].applied;
    const struct crdt held = cells_in(&replica->value);
    const struct version version = {.dot = dot, .is_tombstone = true};
    struct cover_gap gap = {.had = replica->applied};
    for (size_t i = 0; i < past->count; i++) {
        if (!vector_covers(&gap.had, past->entries[i])) {
            REQUIRE(vector_raise(&gap.wanted, past->entries[i]));
        }
    }
    crdt_replace_siblings(&held, &version, version.dot.hlc, bytes_of(NULL, 0), NULL, w);
    cover_write(&gap, dot, false, w);
    for (size_t i = 0; i < run->count; i++) {
        struct write *write = &run->writes[i];
        write->is_void |= vector_covers(past, write->dot) || vector_covers(&gap.had, write->dot);
    }
}

static void write_one(struct run *run, size_t at, enum deed deed)
{
    static const struct crdt_context nothing;
    struct write *write = &run->writes[run->count];
    const struct crdt held = cells_in(&run->replicas[at].value);
    const struct dot dot = {10 * (run->count + 1), (origin_id)(at + 1)};
    const struct crdt_element member = {.name = bytes_of(&dot.hlc, sizeof dot.hlc)};
    const struct crdt_change change = {.kind = CRDT_ENTRY_MEMBER, .elements = &member, .count = 1};
    const struct version version = {.dot = dot};
    const struct crdt none = {0};
    struct writer w = writer_of(write->delta.memory, SIZE);
    switch (deed) {
    case INCREMENT:
        REQUIRE(crdt_add(&held, dot, dot.hlc, 1, false, &w));
        cover_write_history(&held, 0, run->checkpoints_max, &w);
        break;
    case ADD_MEMBER: (void)crdt_change(&held, dot, &change, &w); break;
    case ADD_SIBLING:
        crdt_replace_siblings(&none, &version, version.dot.hlc, bytes_of_text("1"), &nothing, &w);
        break;
    case DELETE: make_deletion(run, at, dot, &w); break;
    }
    REQUIRE(!w.failed);
    write->deed = deed;
    write->dot = dot;
    write->delta.size = writer_size(&w);
    run->count++;
    REQUIRE(deliver(run, at, dot.origin));
}

static void deliver_all(struct run *run)
{
    for (size_t i = 0; i < (size_t)REPLICAS * REPLICAS; i++) {
        while (deliver(run, i / REPLICAS, (origin_id)(1 + i % REPLICAS))) {
        }
    }
}

static void play(struct run *run, uint64_t seed, size_t checkpoints_max)
{
    memset(run, 0, sizeof *run);
    prng_init(&run->prng, seed);
    run->checkpoints_max = checkpoints_max;
    while (run->count < WRITES) {
        const size_t at = prng_below(&run->prng, REPLICAS);
        const uint64_t what = prng_below(&run->prng, 32);
        if (what < 16) {
            write_one(run, at,
                      what < 11   ? INCREMENT
                      : what < 13 ? ADD_MEMBER
                      : what < 15 ? ADD_SIBLING
                                  : DELETE);
        } else {
            (void)deliver(run, at, (origin_id)prng_between(&run->prng, 1, REPLICAS));
        }
    }
    deliver_all(run);
}

static int64_t count_left(const struct run *run, enum deed deed)
{
    int64_t count = 0;
    for (size_t i = 0; i < run->count; i++) {
        count += run->writes[i].deed == deed && !run->writes[i].is_void;
    }
    return count;
}

static struct crdt_view view_at(const struct run *run, size_t at)
{
    const struct crdt crdt = cells_in(&run->replicas[at].value);
    struct crdt_view view;
    crdt_view(&crdt, ALWAYS, &view);
    view.number -= view.sibling_count > 0; /* Each of them is "1". */
    return view;
}

TEST(exactly_the_writes_that_no_deletion_had_in_its_past_remain)
{
    static struct run run;
    for (uint64_t seed = 1; seed <= 150; seed++) {
        play(&run, seed, COVER_CHECKPOINTS_MAX);
        for (size_t at = 0; at < REPLICAS; at++) {
            const struct crdt_view view = view_at(&run, at);
            EXPECT(view.number == count_left(&run, INCREMENT));
            EXPECT((int64_t)view.member_count == count_left(&run, ADD_MEMBER));
            EXPECT((int64_t)view.sibling_count == count_left(&run, ADD_SIBLING));
        }
    }
}

TEST(with_too_few_checkpoints_replicas_agree_and_no_deleted_increment_returns)
{
    static struct run run;
    size_t inexact = 0;
    for (uint64_t seed = 1; seed <= 150; seed++) {
        play(&run, seed, 2);
        const int64_t number = view_at(&run, 0).number;
        EXPECT(number <= count_left(&run, INCREMENT));
        EXPECT(view_at(&run, 1).number == number && view_at(&run, 2).number == number);
        inexact += number < count_left(&run, INCREMENT);
    }
    EXPECT(inexact > 0);
}

TEST(stable_covers_go_once_their_origins_have_applied_them_and_change_nothing)
{
    static struct run run;
    static const struct value empty;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        play(&run, seed, COVER_CHECKPOINTS_MAX);
        for (size_t at = 0; at < REPLICAS; at++) {
            take(&run.replicas[at], &empty, ALWAYS);
            write_one(&run, at, INCREMENT);
        }
        deliver_all(&run);
        for (size_t at = 0; at < REPLICAS; at++) {
            take(&run.replicas[at], &empty, ALWAYS);
            EXPECT(cells_in(&run.replicas[at].value).covers.size == 0);
            EXPECT(view_at(&run, at).number == count_left(&run, INCREMENT));
        }
    }
}
