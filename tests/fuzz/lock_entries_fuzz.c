/* Fuzz: a shard applies a sequence of lock operations and lookups of request ids. It answers each,
 * its lock table stays sound, and a replica that restarts after every entry answers the same.
 *
 * A step is: operation u8, attempt u8, round u8, and then options and a list, each with a size u8.
 */
#include "base/check.h"
#include "base/err.h"
#include "core/hlc/hlc.h"
#include "db/cross_shard/lock_table.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define GROUP     1
#define START_MS  1000000
#define STEPS_MAX 64
#define ATTEMPTS  8

static const enum op OPS[] = {OP_LOCK, OP_ACQUIRE, OP_AWAIT, OP_COMMIT, OP_ABORT, OP_LOOK_UP_IDS};

static void run(struct machine *machine, struct request request, struct buf *reply)
{
    buf_clear(reply);
    if (!op_writes(request.op)) {
        Q_CHECK(machine_read(machine, &request, reply) == Q_OK);
        return;
    }
    uint8_t room[1024];
    struct writer w = writer_of(room, sizeof room);
    request.flags = REQUEST_USE_TREES;
    request_encode(&request, &w);
    const raft_index index = machine->meta.applied_index + 1;
    const struct raft_entry entry = {.kind = RAFT_ENTRY_COMMAND,
                                     .term = 1,
                                     .hlc = hlc_from_ms(START_MS + index),
                                     .payload = bytes_of(room, writer_size(&w))};
    Q_CHECK(!w.failed && machine_apply(machine, index, &entry, reply) == Q_OK);
    Q_CHECK(machine_commit(machine) == Q_OK);
    locks_check(machine);
}

/* The request borrows from the input, `head` and `args`. */
static struct request read_step(struct reader *r, struct buf *head, struct bytes args[3])
{
    const enum op op = OPS[read_u8(r) % (sizeof OPS / sizeof OPS[0])];
    const uint8_t attempt = read_u8(r);
    const struct lock_head lock = {.id = {1U + attempt % ATTEMPTS, 1},
                                   .age = attempt % ATTEMPTS,
                                   .round = read_u8(r),
                                   .scope = (enum lock_scope)(attempt / ATTEMPTS % 3)};
    const struct bytes options = read_bytes(r, read_u8(r));
    const struct bytes list = read_bytes(r, read_u8(r));
    buf_clear(head);
    if (op == OP_COMMIT || op == OP_ABORT) {
        attempt_id_write(head, lock.id);
    } else {
        lock_head_write(head, &lock);
    }
    if (op == OP_COMMIT) {
        buf_append_uint(head, 0, 8);
    }
    size_t count = 0;
    if (op != OP_LOOK_UP_IDS) {
        args[count++] = buf_bytes(head);
    }
    if (op == OP_ACQUIRE || op == OP_AWAIT) {
        args[count++] = options;
    }
    if (op != OP_ABORT) {
        args[count++] = list;
    }
    return (struct request){.op = op, .args = args, .arg_count = count};
}

static uint8_t answer_of(const struct buf *reply)
{
    struct reader r = reader_of(buf_bytes(reply));
    struct reply_item item;
    Q_CHECK(reply_read(&r, &item) && item.kind == REPLY_BULK && reader_is_done(&r));
    Q_CHECK(item.bytes.size > 0 && item.bytes.data[0] <= ANSWER_MALFORMED);
    return item.bytes.data[0];
}

/* The shard has the key "k", and remembers the id of its write. */
static void open_shard(struct machine *machine, struct engine *engine, struct buf *reply)
{
    const struct bytes key = bytes_of_text("k");
    Q_CHECK(machine_init(machine, engine, GROUP) == Q_OK);
    run(machine,
        (struct request){.op = OP_INCRBY,
                         .request_id = bytes_of_text("1000000-a"),
                         .args = &key,
                         .arg_count = 1},
        reply);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct engine *engines[] = {memory_engine_new(), memory_engine_new()};
    struct machine steady;
    struct machine restarting;
    struct buf replies[2] = {0};
    struct buf head = {0};
    open_shard(&steady, engines[0], &replies[0]);
    open_shard(&restarting, engines[1], &replies[1]);
    struct reader r = reader_of(bytes_of(data, size));
    for (int step = 0; step < STEPS_MAX; step++) {
        struct bytes args[3];
        const struct request request = read_step(&r, &head, args);
        if (r.failed) {
            break;
        }
        machine_deinit(&restarting);
        Q_CHECK(machine_init(&restarting, engines[1], GROUP) == Q_OK);
        run(&steady, request, &replies[0]);
        run(&restarting, request, &replies[1]);
        /* A restart forgets whether a grant has its own stamp, so AWAIT asks for another round. */
        const bool asks_again = answer_of(&replies[1]) == ANSWER_CHANGED &&
                                request.op == OP_AWAIT && answer_of(&replies[0]) == ANSWER_OK;
        Q_CHECK(asks_again || bytes_equal(buf_bytes(&replies[0]), buf_bytes(&replies[1])));
        Q_CHECK(steady.meta.id_rows == 1);
    }
    machine_deinit(&steady);
    machine_deinit(&restarting);
    for (size_t i = 0; i < 2; i++) {
        engines[i]->ops->close(engines[i]);
        buf_deinit(&replies[i]);
    }
    buf_deinit(&head);
    return 0;
}
