#include "db/request.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "core/cluster/slot.h"
#include "db/blocking.h"
#include "db/script/effects.h"
#include "db/text/request_id.h"
#include "db/transaction.h"

/* The encoding of a request:
 *   op        u8, or from 128 on u16 big endian with the top bit set
 *   level     u8, which also holds the HAS_* and FOLLOWS_* bits
 *   flags     u8, the lowest eight
 *   present   u8, the bits of enum present
 *   origin    if HAS_ORIGIN: process u64, sequence u64
 *   sender    if HAS_SENDER
 *   fields    those that are present, in the order of their bits
 *   arguments count u32, then each as u32 size, bytes
 *
 * Fields that are zero are absent, so that the common request costs 8 bytes in the log besides its
 * arguments.
 */
enum present {
    PRESENT_MAX_STALE = 1,
    PRESENT_A = 2,
    PRESENT_B = 4,
    PRESENT_ID = 8,
    PRESENT_FLAGS = 16,       /* u8: bits 8 to 15 of the flags. */
    PRESENT_TOKEN = 32,       /* u16 size, bytes. */
    PRESENT_HIGH = 64,        /* u8: bits 16 to 23 of the flags. */
    PRESENT_FINGERPRINT = 128 /* u64; only with an id. */
};
#define HAS_SENDER        0x10U
#define FOLLOWS_VERSION_4 0x20U
#define HAS_ORIGIN        0x40U
#define FOLLOWS_VERSION_3 0x80U
#define FLAGS_ALL         0xffffffU
#define HEAD_SIZE         8U

_Static_assert(REQUEST_ID_OWNED_SIZE_MAX <= UINT8_MAX, "the id's size is one byte");

#define OP_WIDE 0x80U

_Static_assert(OP_FIRST_COMMAND == OP_WIDE && OP_LIMIT <= 0x8000, "a number has 7 or 15 bits");

static bool op_is_known(size_t op)
{
    return op < OP_LIMIT && op_infos[op].name != NULL;
}

/* Returns OP_LIMIT for an unknown operation. */
static size_t read_op(struct reader *r)
{
    const size_t first = read_u8(r);
    const size_t op = first < OP_WIDE ? first : (first - OP_WIDE) << 8 | read_u8(r);
    return op_is_known(op) && (first < OP_WIDE) == (op < OP_WIDE) ? op : OP_LIMIT;
}

void message_sender_write(struct writer *w, const struct message_sender *sender)
{
    write_u32(w, sender->process);
    write_u32(w, sender->connection);
    write_u64(w, (uint64_t)sender->sequence | (uint64_t)sender->follows_unconfirmed << 63);
}

struct message_sender message_sender_read(struct reader *r)
{
    struct message_sender sender = {.process = read_u32(r)};
    sender.connection = read_u32(r);
    const uint64_t last = read_u64(r);
    sender.sequence = last & INT64_MAX;
    sender.follows_unconfirmed = last > INT64_MAX;
    r->failed = r->failed || sender.process == 0;
    return sender;
}

static uint8_t middle_flags(const struct request *request)
{
    return (uint8_t)(request->flags >> 8);
}

static uint8_t high_flags(const struct request *request)
{
    return (uint8_t)(request->flags >> 16);
}

/* Whether any field of enum present is set; most requests have none. */
static bool has_optional_fields(const struct request *request)
{
    return (request->max_stale_ms | (uint64_t)request->a | (uint64_t)request->b |
            request->request_id.size | request->flags >> 8 | request->token.size |
            request->fingerprint) != 0;
}

static uint8_t present_of(const struct request *request)
{
    uint8_t present = 0;
    present |= request->max_stale_ms != 0 ? PRESENT_MAX_STALE : 0;
    present |= request->a != 0 ? PRESENT_A : 0;
    present |= request->b != 0 ? PRESENT_B : 0;
    present |= request->request_id.size != 0 ? PRESENT_ID : 0;
    present |= middle_flags(request) != 0 ? PRESENT_FLAGS : 0;
    present |= request->token.size != 0 ? PRESENT_TOKEN : 0;
    present |= high_flags(request) != 0 ? PRESENT_HIGH : 0;
    present |= request->fingerprint != 0 ? PRESENT_FINGERPRINT : 0;
    return present;
}

static size_t optional_size(const struct request *request)
{
    size_t size = request->max_stale_ms != 0 ? 8 : 0;
    size += request->a != 0 ? 8 : 0;
    size += request->b != 0 ? 8 : 0;
    size += request->request_id.size != 0 ? 1 + request->request_id.size : 0;
    size += middle_flags(request) != 0 ? 1 : 0;
    size += request->token.size != 0 ? 2 + request->token.size : 0;
    size += high_flags(request) != 0 ? 1 : 0;
    size += request->fingerprint != 0 ? 8 : 0;
    return size;
}

size_t request_encoded_size(const struct request *request)
{
    size_t size = HEAD_SIZE + (request->op >= OP_WIDE ? 1 : 0);
    size += has_optional_fields(request) ? optional_size(request) : 0;
    size += request->origin.process != 0 ? 16 : 0;
    size += request->sender.process != 0 ? MESSAGE_SENDER_SIZE : 0;
    for (size_t i = 0; i < request->arg_count; i++) {
        size += 4 + request->args[i].size;
    }
    return size;
}

static void write_optional(const struct request *request, struct writer *w)
{
    Q_CHECK(request->request_id.size <= REQUEST_ID_OWNED_SIZE_MAX);
    if (request->max_stale_ms != 0) {
        write_u64(w, request->max_stale_ms);
    }
    if (request->a != 0) {
        write_u64(w, (uint64_t)request->a);
    }
    if (request->b != 0) {
        write_u64(w, (uint64_t)request->b);
    }
    if (request->request_id.size != 0) {
        write_u8(w, (uint8_t)request->request_id.size);
        write_bytes(w, request->request_id);
    }
    if (middle_flags(request) != 0) {
        write_u8(w, middle_flags(request));
    }
    if (request->token.size != 0) {
        write_u16(w, (uint16_t)request->token.size);
        write_bytes(w, request->token);
    }
    if (high_flags(request) != 0) {
        write_u8(w, high_flags(request));
    }
    if (request->fingerprint != 0) {
        write_u64(w, request->fingerprint);
    }
}

Q_FLATTEN void request_encode(const struct request *request, struct writer *out)
{
    /* A local copy can stay in registers, whereas any byte written might alias `*out`. */
    struct writer cursor = *out;
    struct writer *w = &cursor;
    Q_CHECK(op_is_known(request->op) && request->arg_count <= REQUEST_ARGS_MAX);
    Q_CHECK((request->flags & ~FLAGS_ALL) == 0);
    const uint32_t present = has_optional_fields(request) ? present_of(request) : 0;
    const uint32_t level = (uint8_t)request->level |
                           (request->origin.process != 0 ? HAS_ORIGIN : 0) |
                           (request->sender.process != 0 ? HAS_SENDER : 0) |
                           (request->follows_version_3 ? FOLLOWS_VERSION_3 : 0) |
                           (request->follows_version_4 ? FOLLOWS_VERSION_4 : 0);
    if (request->op >= OP_WIDE) {
        write_u8(w, (uint8_t)(OP_WIDE | request->op >> 8));
    }
    write_u32(w,
              (request->op & 0xffU) | level << 8 | (request->flags & 0xffU) << 16 | present << 24);
    if (request->origin.process != 0) {
        write_u64(w, request->origin.process);
        write_u64(w, request->origin.sequence);
    }
    if (request->sender.process != 0) {
        message_sender_write(w, &request->sender);
    }
    if (present != 0) {
        write_optional(request, w);
    }
    write_u32(w, (uint32_t)request->arg_count);
    for (size_t i = 0; i < request->arg_count; i++) {
        write_sized(w, request->args[i]);
    }
    *out = cursor;
}

void request_borrow_from(struct request *request, struct bytes encoded, struct bytes *args)
{
    const uint8_t *end = encoded.data + encoded.size;
    if (request->arg_count == 0) {
        args[0] = (struct bytes){0};
    }
    for (size_t i = request->arg_count; i > 0; i--) {
        const size_t size = request->args[i - 1].size;
        args[i - 1] = bytes_of(end - size, size);
        end -= 4 + size;
    }
    request->args = args;
    end -= 4 + (request->fingerprint != 0 ? 8 : 0) + (high_flags(request) != 0 ? 1 : 0);
    if (request->token.size != 0) {
        request->token.data = end - request->token.size;
        end -= 2 + request->token.size;
    }
    if (request->request_id.size != 0) {
        end -= middle_flags(request) != 0 ? 1 : 0;
        request->request_id.data = end - request->request_id.size;
    }
}

static bool restore_fits(const struct request *request)
{
    if (request->b == RESTORE_FIELDS) {
        return request->arg_count % 2 == 1;
    }
    return request->b == RESTORE_MEMBERS ||
           (request->b > 0 && request->b <= RESTORE_POSITION_MAX && request->arg_count == 2);
}

/* Checks the argument count and the numbers `a` and `b`. The code that applies a request relies on
 * both without checking again. */
static bool args_fit_op(const struct request *request)
{
    const size_t count = request->arg_count;
    if (count < op_infos[request->op].args_min || count > op_infos[request->op].args_max) {
        return false;
    }
    const enum op op = request->op;
    if (op == OP_SET) {
        return (count == 3) == ((request->flags & REQUEST_IFEQ) != 0);
    }
    if (op == OP_MSET || op == OP_HSET) {
        return count % 2 == (op == OP_HSET ? 1 : 0);
    }
    if (op == OP_RESTORE) {
        return restore_fits(request);
    }
    if (op == OP_OUTCOME) {
        return request->request_id.size > 0;
    }
    if (op == OP_EXEC) {
        return transaction_fits(request);
    }
    if (op == OP_SLOT_COUNT || op == OP_SLOT_KEYS) {
        return request->a >= 0 && request->a < SLOT_COUNT;
    }
    if (op == OP_HGETALL) {
        return request->a >= LIST_NAMES && request->a <= (LIST_NAMES | LIST_VALUES);
    }
    if (op == OP_PEEK) {
        return condition_fits(request);
    }
    if (op == OP_CLOCK) {
        return request->a >= 0 && request->b >= 0;
    }
    if (op == OP_SPOP) {
        return request->a >= 0 || request->a == PICK_ONE;
    }
    return op != OP_CHANGES || (request->a >= 0 && request->b >= 0);
}

/* A version belongs to one key, so only single-key operations qualify. */
bool request_takes_version(const struct request *request)
{
    const enum op op = request->op;
    return op == OP_GET || op == OP_SET || op == OP_APPEND || op == OP_INCRBY ||
           op == OP_MOVE_FROM || (op == OP_DEL && request->arg_count == 1);
}

static bool versions_fit(const struct request *request)
{
    const uint32_t said = request->flags & (REQUEST_IF_VERSION | REQUEST_SAY_VERSION);
    return said == 0 || request_takes_version(request);
}

/* Returns which fields are present. */
static uint8_t read_present(struct reader *r, struct request *request, uint8_t level)
{
    const uint8_t present = read_u8(r);
    if ((level & HAS_ORIGIN) != 0) {
        request->origin.process = read_u64(r);
        request->origin.sequence = read_u64(r);
        r->failed = r->failed || request->origin.process == 0;
    }
    if ((level & HAS_SENDER) != 0) {
        request->sender = message_sender_read(r);
    }
    if (present == 0) {
        return 0;
    }
    if ((present & PRESENT_MAX_STALE) != 0) {
        request->max_stale_ms = read_u64(r);
    }
    if ((present & PRESENT_A) != 0) {
        request->a = (int64_t)read_u64(r);
    }
    if ((present & PRESENT_B) != 0) {
        request->b = (int64_t)read_u64(r);
    }
    if ((present & PRESENT_ID) != 0) {
        request->request_id = read_bytes(r, read_u8(r));
    }
    if ((present & PRESENT_FLAGS) != 0) {
        request->flags |= (uint32_t)read_u8(r) << 8;
    }
    if ((present & PRESENT_TOKEN) != 0) {
        request->token = read_bytes(r, read_u16(r));
    }
    if ((present & PRESENT_HIGH) != 0) {
        request->flags |= (uint32_t)read_u8(r) << 16;
    }
    if ((present & PRESENT_FINGERPRINT) != 0) {
        request->fingerprint = read_u64(r);
    }
    return present;
}

/* A present field must not be zero: one request has one encoding. */
static bool present_fits(const struct request *request, uint8_t present)
{
    return present == 0 || (present_of(request) == present &&
                            (request->fingerprint == 0 || request->request_id.size > 0) &&
                            request->request_id.size <= REQUEST_ID_OWNED_SIZE_MAX);
}

Q_FLATTEN Q_NOINLINE static int decode(struct bytes in,
                                       struct request *out_request,
                                       struct bytes *args,
                                       size_t args_max)
{
    struct reader r = reader_of(in);
    const size_t op = read_op(&r);
    const uint8_t second = read_u8(&r);
    const uint8_t level =
        second & (uint8_t) ~(HAS_SENDER | HAS_ORIGIN | FOLLOWS_VERSION_3 | FOLLOWS_VERSION_4);
    const uint8_t flags = read_u8(&r);
    if (op == OP_LIMIT || level > LEVEL_ALL) {
        return Q_EPROTO;
    }
    struct request request = {.op = (enum op)op,
                              .level = (enum level)level,
                              .follows_version_3 = (second & FOLLOWS_VERSION_3) != 0,
                              .follows_version_4 = (second & FOLLOWS_VERSION_4) != 0,
                              .flags = flags};
    const uint8_t present = read_present(&r, &request, second);
    const uint32_t count = read_u32(&r);
    if (r.failed || count > args_max || !present_fits(&request, present)) {
        return Q_EPROTO;
    }
    if (args_max > 0) {
        args[0] = (struct bytes){0}; /* So args[0] is never a stale key. */
    }
    for (uint32_t i = 0; i < count && !r.failed; i++) {
        args[i] = read_sized(&r);
    }
    request.args = args;
    request.arg_count = count;
    if (!reader_is_done(&r) || !args_fit_op(&request) || !versions_fit(&request)) {
        return Q_EPROTO;
    }
    *out_request = request;
    return Q_OK;
}

/* Checks the commands of a transaction, or the rows of a script's effects. */
static bool contents_fit(const struct request *request, struct bytes *scratch)
{
    const size_t room = REQUEST_ARGS_MAX - request->arg_count;
    if (request->op == OP_EXEC) {
        return transaction_is_sound(request, scratch, room);
    }
    return request->op != OP_EFFECTS || effects_are_sound(request, scratch, room);
}

int request_decode(struct bytes in, struct request *out_request, struct bytes *args)
{
    const int err = decode(in, out_request, args, REQUEST_ARGS_MAX);
    return err != Q_OK || contents_fit(out_request, args + out_request->arg_count) ? err : Q_EPROTO;
}

Q_FLATTEN bool request_is_well_formed(const struct request *request, struct bytes *scratch)
{
    return request->level <= LEVEL_ALL &&
           (request->fingerprint == 0 || request->request_id.size > 0) && args_fit_op(request) &&
           versions_fit(request) && contents_fit(request, scratch);
}

int request_decode_inner(struct bytes in,
                         struct request *out_request,
                         struct bytes *args,
                         size_t args_max)
{
    const int err = decode(in, out_request, args, args_max);
    if (err != Q_OK) {
        return err;
    }
    const bool may_be_inside = transaction_takes(out_request->op) &&
                               out_request->request_id.size == 0 &&
                               out_request->origin.process == 0;
    return may_be_inside ? Q_OK : Q_EPROTO;
}

struct request_origin request_origin_of(struct bytes in)
{
    struct reader r = reader_of(in);
    struct request_origin origin = {0};
    (void)read_op(&r);
    if ((read_u8(&r) & HAS_ORIGIN) != 0) {
        (void)read_u16(&r); /* Skips `flags` and `present`. */
        origin.process = read_u64(&r);
        origin.sequence = read_u64(&r);
    }
    return r.failed ? (struct request_origin){0} : origin;
}

enum op request_peek_op(struct bytes in)
{
    struct reader r = reader_of(in);
    return (enum op)read_op(&r);
}

bool request_peek_version_4(struct bytes in)
{
    struct reader r = reader_of(in);
    (void)read_op(&r);
    return (read_u8(&r) & FOLLOWS_VERSION_4) != 0;
}

struct message_sender request_peek_sender(struct bytes in)
{
    struct reader r = reader_of(in);
    (void)read_op(&r);
    const uint8_t level = read_u8(&r);
    struct request request = {.flags = read_u8(&r)};
    (void)read_present(&r, &request, level); /* request_decode validates the fields. */
    return request.sender;
}

Q_FLATTEN struct bytes request_peek_key(struct bytes in)
{
    struct reader r = reader_of(in);
    const size_t op = read_op(&r);
    const uint8_t level = read_u8(&r);
    struct request request = {.flags = read_u8(&r)};
    (void)read_present(&r, &request, level); /* request_decode validates the fields. */
    (void)read_u32(&r);
    const struct bytes first = read_sized(&r);
    const bool has_key = !r.failed && op != OP_LIMIT && op_infos[op].keys.first == 1;
    return has_key ? first : bytes_of(NULL, 0);
}

Q_NOINLINE bool request_is_void_transaction(struct bytes in, struct bytes *args)
{
    struct request exec;
    if (decode(in, &exec, args, REQUEST_ARGS_MAX) != Q_OK || exec.op != OP_EXEC) {
        return false;
    }
    for (size_t i = 0; i < transaction_command_count(&exec); i++) {
        struct reader command = reader_of(transaction_command(&exec, i));
        const uint8_t op = read_u8(&command);
        if (op == OP_INSPECT || op == OP_OUTCOME || op == OP_SIBLINGS || op == OP_REPLACE) {
            return true;
        }
    }
    return false;
}

static bool keep_key(void *out_key, struct bytes key)
{
    *(struct bytes *)out_key = key;
    return false;
}

struct bytes request_first_key(const struct request *request)
{
    const struct key_spec *spec = &op_infos[request->op].keys;
    struct bytes key = bytes_of(NULL, 0);
    const bool is_first_argument = spec->first == 1 && spec->last > 0;
    if (is_first_argument || !key_spec_has_keys(spec)) {
        return request->arg_count > 0 ? request->args[0] : key;
    }
    (void)key_spec_each(spec, request->args, request->arg_count, keep_key, &key);
    return key;
}

bool request_splits(const struct request *request)
{
    return (op_infos[request->op].flags & COMMAND_SPLITS) != 0 &&
           (request->flags & REQUEST_NX) == 0;
}

static uint16_t version_of(size_t op)
{
    return op_is_known(op) ? op_cluster_version((enum op)op) : CLUSTER_VERSION_1;
}

Q_NOINLINE static size_t newest_op_of_transaction(const struct request *exec)
{
    size_t newest = exec->op;
    for (size_t i = 0; i < transaction_command_count(exec); i++) {
        struct reader command = reader_of(transaction_command(exec, i));
        const size_t op = read_op(&command);
        newest = version_of(op) > version_of(newest) ? op : newest;
    }
    return newest;
}

uint16_t request_cluster_version(const struct request *request, enum op *out_op)
{
    size_t newest = request->op;
    if (request->op == OP_EXEC && transaction_fits(request)) {
        newest = newest_op_of_transaction(request);
    }
    *out_op = (enum op)newest;
    return version_of(newest);
}

bool request_merges_as_set(enum op op)
{
    return op == OP_SADD || op == OP_SREM || op == OP_SMEMBERS || op == OP_SISMEMBER ||
           op == OP_SCARD || op == OP_SSCAN;
}

bool request_merges_as_hash(enum op op)
{
    return op == OP_HSET || op == OP_HDEL || op == OP_HMGET || op == OP_HGETALL || op == OP_HLEN ||
           op == OP_HEXISTS || op == OP_HSTRLEN || op == OP_HSCAN;
}

Q_NOINLINE const char *request_needs_order(const struct request *request)
{
    const enum op op = request->op;
    if (request->request_id.size > 0) {
        return "REQID needs a raft keyspace; in a leaderless one a SET or DEL that is "
               "repeated may undo a later write";
    }
    if ((request->flags & (REQUEST_IF_VERSION | REQUEST_SAY_VERSION)) != 0) {
        return "a condition on the version of a key needs a raft keyspace: in a leaderless one "
               "every "
               "replica takes writes, and none can tell that another one has not";
    }
    if (op == OP_SCAN && (request->flags & REQUEST_SCAN_VALUES) != 0) {
        return "a scan with values needs a raft keyspace: in a leaderless one no replica alone has "
               "them all; scan the keys, and read each";
    }
    const uint32_t set_flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE | REQUEST_SAY_REPLACED;
    if (op == OP_SET && (request->flags & ~set_flags) != 0) {
        return "in a leaderless keyspace SET takes EX, PX, EXAT and PXAT only: conditions, GET and "
               "KEEPTTL need a raft keyspace";
    }
    const bool is_fine = op == OP_GET || op == OP_SET || op == OP_DEL || op == OP_EXISTS ||
                         op == OP_STRLEN || op == OP_GETRANGE || op == OP_MGET || op == OP_TYPE ||
                         op == OP_TTL || op == OP_SCAN || op == OP_DBSIZE || op == OP_SLOT_COUNT ||
                         op == OP_SLOT_KEYS || op == OP_INSPECT || op == OP_CHANGES ||
                         op == OP_INCRBY || op == OP_RESTORE || request_merges_as_set(op) ||
                         request_is_about_siblings(op) || op == OP_HSCAN ||
                         ((op == OP_MSET || request_merges_as_hash(op)) && request->flags == 0);
    return is_fine ? NULL
                   : "this command needs an order of writes, and so a raft keyspace; a leaderless "
                     "one has GET, SET, DEL, MGET, MSET, EXISTS, STRLEN, GETRANGE, INCR, DECR, "
                     "SADD, SREM, SMEMBERS, HSET, HDEL, HGET, HGETALL, TTL, TYPE, SCAN and DBSIZE";
}

bool version_fits(hlc_time version, int64_t condition)
{
    return condition == VERSION_ANY ? version != 0 : version == (hlc_time)condition;
}

bool request_is_about_siblings(enum op op)
{
    return op == OP_SIBLINGS || op == OP_REPLACE;
}

bool request_is_about_set(enum op op)
{
    return request_merges_as_set(op) || op == OP_SMISMEMBER || op == OP_SPOP ||
           op == OP_SRANDMEMBER;
}
