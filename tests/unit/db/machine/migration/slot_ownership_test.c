/* db/machine/migration/migration_apply: a shard that gives and one that takes, entry by entry. The
 * rows travel in OP_TAKE entries, as in logs from before cluster version 4. */
#include "core/cluster/slot.h"
#include "unit/db/collection/rows.h"
#include "unit/db/machine/reshard_plan.h"
#include "unit/db/rows.h"

static struct request set(struct bytes *args, struct bytes key, struct bytes value)
{
    args[0] = key;
    args[1] = value;
    return (struct request){.op = OP_SET, .args = args, .arg_count = 2};
}

struct taken {
    struct bytes key;
    struct buf rows;
};

static void append_page(void *context, uint64_t number, struct bytes page)
{
    struct taken *taken = context;
    buf_append_uint(&taken->rows, 1 + sizeof number + taken->key.size, 4);
    buf_append_uint(&taken->rows, SPACE_PAGE, 1);
    buf_append_uint(&taken->rows, number, sizeof number);
    buf_append(&taken->rows, taken->key);
    buf_append_sized(&taken->rows, page);
}

/* Appends the pages of the key whose row is `value`, parents first. */
static void append_pages(struct bench *giver, struct bytes value, struct taken *taken)
{
    struct reader r = reader_of(value);
    struct value_header header;
    value_header_read(&r, &header);
    if (!value_is_tree(header.type)) {
        return;
    }
    struct collection collection;
    collection_open_contents(&collection, &giver->machine, read_bytes(&r, reader_left(&r)));
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        for (uint64_t rank = 0; rank < tree_count(&collection.trees[i]);) {
            rank = tree_visit_pages(&collection.trees[i], rank, append_page, taken);
        }
    }
    REQUIRE(collection_close(&collection) == Q_OK);
}

static void append_space(struct bench *giver, enum space space, struct taken *taken)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, giver->machine.group, space);
    storage_key_space(&to, giver->machine.group, space + 1);
    const struct engine_ops *ops = giver->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(giver->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    while (ops->iterator_next(iterator)) {
        const struct bytes name = ops->iterator_key(iterator);
        buf_append_sized(&taken->rows,
                         bytes_of(name.data + sizeof(group_id), name.size - sizeof(group_id)));
        buf_append_sized(&taken->rows, ops->iterator_value(iterator));
        if (space == SPACE_KEY) {
            append_pages(giver, ops->iterator_value(iterator), taken);
        }
    }
    ops->iterator_free(iterator);
}

/* Returns the rows of the giver, which has only `key`, as OP_TAKE entries carry them. */
static struct buf rows_to_take(struct bench *giver, struct bytes key)
{
    struct taken taken = {.key = key};
    append_space(giver, SPACE_KEY, &taken);
    append_space(giver, SPACE_ID, &taken);
    return taken.rows;
}

TEST(a_part_that_comes_again_does_not_undo_what_was_written_since)
{
    struct bench giver;
    struct bench taker;
    struct buf plan = make_plan();
    struct bytes args[2];
    char memory[16];
    const struct bytes key = find_key(buf_bytes(&plan), memory, sizeof memory);
    bench_open(&giver);
    bench_open(&taker);
    (void)write_one(&giver, set(args, key, T("1")));
    const struct request freeze = {
        .op = OP_HAND_OVER, .a = GIVER, .b = (int64_t)SLOT_COUNT << 16, ARGS(buf_bytes(&plan))};
    EXPECT(write_one(&giver, freeze).kind == REPLY_STATUS);
    struct buf rows = rows_to_take(&giver, key);

    uint8_t head[MIGRATION_HEAD_SIZE];
    struct writer w = writer_of(head, sizeof head);
    migration_head_write(&w,
                         &(struct migration_head){
                             .index = TAKER, .giver = GIVER, .end = SLOT_COUNT, .is_last = true});
    const struct request take = {
        .op = OP_TAKE, ARGS(buf_bytes(&plan), bytes_of(head, sizeof head), buf_bytes(&rows))};
    EXPECT(write_one(&taker, take).kind == REPLY_STATUS);
    EXPECT(is_text(read_one(&taker, (struct request){.op = OP_GET, ARGS(key)}), "1"));
    EXPECT(write_one(&taker, set(args, key, T("2"))).kind == REPLY_STATUS);
    EXPECT(write_one(&taker, take).kind == REPLY_STATUS);
    EXPECT(is_text(read_one(&taker, (struct request){.op = OP_GET, ARGS(key)}), "2"));
    bench_close(&giver);
    bench_close(&taker);
    buf_deinit(&plan);
    buf_deinit(&rows);
}

/* Hands everything over in parts of about 2 KiB, each of them twice. Returns how many there were.
 */
static size_t give_in_parts(
    struct bench *giver, struct bench *taker, struct bytes plan, struct bytes key, uint64_t ms)
{
    const struct request freeze = {
        .op = OP_HAND_OVER, .a = GIVER, .b = (int64_t)SLOT_COUNT << 16, ARGS(plan)};
    REQUIRE(write_one(giver, freeze).kind == REPLY_STATUS);
    struct buf rows = rows_to_take(giver, key);
    struct reader r = reader_of(buf_bytes(&rows));
    size_t parts = 0;
    for (; reader_left(&r) > 0; parts++) {
        struct bytes part = bytes_of(r.at, 0);
        while (reader_left(&r) > 0 && part.size < 2000) {
            (void)read_sized(&r);
            (void)read_sized(&r);
            part.size = (size_t)(r.at - part.data);
        }
        uint8_t head[MIGRATION_HEAD_SIZE];
        struct writer w = writer_of(head, sizeof head);
        migration_head_write(&w, &(struct migration_head){.index = TAKER,
                                                          .giver = GIVER,
                                                          .end = SLOT_COUNT,
                                                          .is_last = reader_left(&r) == 0});
        const struct request take = {.op = OP_TAKE, ARGS(plan, bytes_of(head, sizeof head), part)};
        REQUIRE(write_one(taker, take).kind == REPLY_STATUS);
        taker->ms += reader_left(&r) > 0 ? ms : 0; /* Time passes only while keys move. */
        REQUIRE(write_one(taker, take).kind == REPLY_STATUS);
    }
    buf_deinit(&rows);
    return parts;
}

TEST(a_tree_moves_in_parts_and_leaves_no_page_behind_if_it_expires_on_the_way)
{
    for (uint64_t ms = 0; ms < 2; ms++) {
        struct bench giver;
        struct bench taker;
        struct buf plan = make_plan();
        char key[16];
        (void)find_key(buf_bytes(&plan), key, sizeof key);
        bench_open(&giver);
        bench_open(&taker);
        fill_tree(&giver, key, 6000);
        fill_tree(&taker, "own", 500); /* It has the same id. */
        (void)write_one(&giver, (struct request){.op = OP_EXPIRE, .a = 10, ARGS(T(key))});
        const size_t pages = rows_of_space(&giver, SPACE_PAGE);
        const size_t own_pages = rows_of_space(&taker, SPACE_PAGE);
        EXPECT(give_in_parts(&giver, &taker, buf_bytes(&plan), T(key), ms) > 20);
        (void)maintain_fully(&taker);
        EXPECT(holds_numbers(&taker, key, ms == 0 ? 6000 : 0) && holds_numbers(&taker, "own", 500));
        EXPECT(rows_of_space(&taker, SPACE_PAGE) == own_pages + (ms == 0 ? pages : 0));
        EXPECT(taker.machine.meta.layout.key_count == 2 - ms);
        const struct request pass = {.op = OP_HAND_OVER,
                                     .a = GIVER,
                                     .b = SLOT_COUNT | (int64_t)SLOT_COUNT << 16,
                                     ARGS(buf_bytes(&plan))};
        EXPECT(write_one(&giver, pass).kind == REPLY_STATUS && maintain_fully(&giver) > 0);
        EXPECT(rows_of_space(&giver, SPACE_PAGE) == 0 && giver.machine.meta.layout.key_count == 0);
        bench_close(&giver);
        bench_close(&taker);
        buf_deinit(&plan);
    }
}

TEST(fields_that_expire_while_their_hash_moves_are_removed_once_it_has_arrived)
{
    struct bench giver;
    struct bench taker;
    struct buf plan = make_plan();
    char key[16];
    (void)find_key(buf_bytes(&plan), key, sizeof key);
    bench_open(&giver);
    bench_open(&taker);
    for (int i = 0; i < 600; i++) {
        (void)line_format(&giver, "HSETEX %s PX %d FIELDS 1 field%d v", key, i % 2 == 0 ? 5 : 90000,
                          i);
    }
    const size_t pages = rows_of_space(&giver, SPACE_PAGE);
    EXPECT(give_in_parts(&giver, &taker, buf_bytes(&plan), T(key), 100) > 10);
    giver.ms += 1000;
    (void)write_one(&giver, (struct request){.op = OP_TICK});
    EXPECT(rows_of_space(&giver, SPACE_PAGE) == pages &&
           rows_of_space(&taker, SPACE_PAGE) == pages);
    EXPECT(line_format(&taker, "HLEN %s", key).integer == 300);
    taker.ms += 1000;
    (void)write_one(&taker, (struct request){.op = OP_TICK});
    (void)maintain_fully(&taker);
    EXPECT(line_format(&taker, "HLEN %s", key).integer == 300);
    EXPECT(rows_of_space(&taker, SPACE_PAGE) < pages && rows_of_space(&taker, SPACE_EXPIRY) == 2);
    bench_close(&giver);
    bench_close(&taker);
    buf_deinit(&plan);
}

/* Counts the key up, under the nth id. */
static int64_t count_with_id(struct bench *bench, struct bytes key, size_t n)
{
    char id[32];
    (void)snprintf(id, sizeof id, "%llu-%zu", (unsigned long long)(MS0 - n % 50), n);
    const struct request request = {
        .op = OP_INCRBY, .a = 1, .flags = REQUEST_PACK_ID, .request_id = T(id), ARGS(key)};
    return apply(bench, &request).integer;
}

TEST(ids_in_pages_go_with_their_slot_also_those_that_come_while_pages_are_unpacked)
{
    struct bench giver;
    struct bench taker;
    struct buf plan = make_plan();
    char memory[16];
    const struct bytes key = find_key(buf_bytes(&plan), memory, sizeof memory);
    bench_open(&giver);
    bench_open(&taker);
    size_t count = 0;
    while (count < 2500) {
        (void)count_with_id(&giver, key, count++);
    }
    const struct request freeze = {
        .op = OP_HAND_OVER, .a = GIVER, .b = (int64_t)SLOT_COUNT << 16, ARGS(buf_bytes(&plan))};
    while (write_one(&giver, freeze).kind == REPLY_STATUS && giver.machine.ownership.frozen == 0) {
        machine_deinit(&giver.machine);
        REQUIRE(machine_init(&giver.machine, giver.engine, 1) == Q_OK);
        REQUIRE(count_with_id(&giver, key, 7) == 8);
        (void)count_with_id(&giver, key, count++);
    }
    EXPECT(count > 2501 && giver.machine.meta.id_rows == count);
    (void)give_in_parts(&giver, &taker, buf_bytes(&plan), key, 0);
    for (size_t n = 0; n < count; n++) {
        REQUIRE(count_with_id(&taker, key, n) == (int64_t)n + 1);
    }
    bench_close(&giver);
    bench_close(&taker);
    buf_deinit(&plan);
}
