#include "cli/import/check.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap_array.h"
#include "cli/connect/resp_batch.h"
#include "cli/import/redis/stream_reader.h"

#include <stdio.h>
#include <stdlib.h>

/* The waiting questions are sent once they reach either limit. */
#define ANSWERS_SIZE   ((size_t)512 * 1024)
#define QUESTIONS_MAX  4000
#define PART_SIZE      ((size_t)256 * 1024)
#define PART_COUNT_MAX 1000
/* A leaderless keyspace has no larger sets, because it stores each set as one value. */
#define WHOLE_SET_MAX (2 * (size_t)VALUE_SIZE_MAX)

struct import_question {
    size_t key;          /* The index of the question's key in `keys`. */
    size_t answer_at;    /* The offset of the expected answer in `answers`. */
    size_t answer_size;  /* 0 if the answer is an expiry time. */
    uint64_t expires_ms; /* The expected expiry time; 0 = never. */
    bool has_scores;     /* The answer is that of ZMSCORE, with normalized scores. */
    bool is_of_stream;   /* The answer is a whole stream, compared by `digest`. */
    uint64_t digest;     /* The sum of the digests of the stream's pairs. */
};

enum verdict { SAME, DIFFERENT, MISSING, GONE };

struct import_asked {
    size_t name_at; /* The offset of the key's name in `names`. */
    size_t name_size;
    enum verdict before; /* The verdict from earlier batches of questions. */
    enum verdict verdict;
    bool is_whole; /* All questions about the key have been added. */
};

/* ---- questions ---- */

/* Adds a question about the last key. The caller has just appended the command, and the expected
 * answer from offset `at` on. */
static void add_question(struct import_check *check, size_t at, uint64_t expires_ms)
{
    ARRAY_RESERVE(check->questions, check->question_count, check->question_room, 256);
    check->questions[check->question_count++] =
        (struct import_question){.key = check->key_count - 1,
                                 .answer_at = at,
                                 .answer_size = buf_size(&check->answers) - at,
                                 .expires_ms = expires_ms};
}

static struct bytes name_of(const struct import_check *check, size_t place)
{
    const struct import_asked *key = &check->keys[place];
    return bytes_of(buf_bytes(&check->names).data + key->name_at, key->name_size);
}

static void ask_number(struct import_check *check, const char *command, uint64_t number)
{
    const struct bytes words[] = {bytes_of_text(command), name_of(check, check->key_count - 1)};
    const size_t at = buf_size(&check->answers);
    resp_command(&check->commands, words, 2);
    buf_append_format(&check->answers, ":%llu\r\n", (unsigned long long)number);
    add_question(check, at, 0);
}

static void begin_key(struct import_check *check, struct bytes name, uint64_t expires_ms)
{
    ARRAY_RESERVE(check->keys, check->key_count, check->key_room, 256);
    check->keys[check->key_count++] =
        (struct import_asked){.name_at = buf_size(&check->names), .name_size = name.size};
    buf_append(&check->names, name);
    const struct bytes words[] = {bytes_of_text("PEXPIRETIME"), name};
    resp_command(&check->commands, words, 2);
    add_question(check, buf_size(&check->answers), expires_ms);
}

/* ---- answers ---- */

static enum verdict check_time(const struct import_check *check,
                               const struct import_question *question,
                               const struct resp_reply_item *item)
{
    const int64_t wanted_ms = question->expires_ms != 0 ? (int64_t)question->expires_ms : -1;
    const int64_t slack_ms = question->expires_ms != 0 ? (int64_t)check->expiry_slack_ms : 0;
    if (item->type != RESP_TYPE_INTEGER) {
        return MISSING; /* An error: the keyspace does not support such keys. */
    }
    if (item->number == -2) {
        const bool is_over = wanted_ms > 0 && wanted_ms <= (int64_t)clock_wall_ms() + slack_ms;
        return is_over ? GONE : MISSING;
    }
    const int64_t off_ms = item->number - wanted_ms;
    return off_ms >= -slack_ms && off_ms <= slack_ms ? SAME : DIFFERENT;
}

/* The context of a stream_reader that compares the target's stream. */
struct stream_sum {
    struct import_check *check;
    uint64_t digest; /* The sum over the source's pairs, minus that over the target's. */
};

static int subtract_pair(void *context, struct bytes name, struct bytes value)
{
    struct stream_sum *sum = context;
    sum->digest -= import_stream_digest(name, value, sum->check->has_rough_groups);
    return Q_OK;
}

/* Versions of Redis and of Quorate print scores with different numbers of digits. */
static void normalize_score(struct bytes text, char *out, size_t size)
{
    char given[128];
    (void)snprintf(given, sizeof given, "%.*s", (int)text.size,
                   text.size > 0 ? (const char *)text.data : "");
    const double score = strtod(given, NULL);
    (void)snprintf(out, size, "%.17g", score != 0 ? score : 0);
}

static bool has_same_scores(const struct resp_connection *connection, struct bytes wanted)
{
    struct buf got = {0};
    buf_append_format(&got, "*%zu\r\n", connection->item_count - 1);
    for (size_t i = 1; i < connection->item_count && connection->items[i].type == RESP_TYPE_BULK;
         i++) {
        char score[32];
        normalize_score(connection->items[i].bytes, score, sizeof score);
        resp_word(&got, bytes_of_text(score));
    }
    const bool is_same = bytes_equal(buf_bytes(&got), wanted);
    buf_deinit(&got);
    return is_same;
}

static enum verdict compare_key(struct import_check *check,
                                const struct import_question *question,
                                const struct resp_connection *connection)
{
    if (question->is_of_stream) {
        struct stream_sum sum = {.check = check, .digest = question->digest};
        const struct stream_reader reader = {.context = &sum, .take = subtract_pair};
        const int result = import_stream_read_whole(&reader, connection);
        return result == Q_OK && sum.digest == 0 ? SAME : DIFFERENT;
    }
    if (question->answer_size == 0) {
        return check_time(check, question, &connection->items[0]);
    }
    const struct bytes got = bytes_of(buf_bytes(&connection->in).data, connection->reply_size);
    const struct bytes wanted =
        bytes_of(buf_bytes(&check->answers).data + question->answer_at, question->answer_size);
    const bool is_same =
        bytes_equal(got, wanted) || (question->has_scores && has_same_scores(connection, wanted));
    return is_same ? SAME : DIFFERENT;
}

/* A session_reply_fn. */
static bool take_answer(void *context, size_t place, const struct resp_connection *connection)
{
    struct import_check *check = context;
    const struct import_question *question = &check->questions[place];
    struct import_asked *key = &check->keys[question->key];
    for (size_t i = 0; place == 0 && i < check->key_count; i++) {
        check->keys[i].verdict = check->keys[i].before; /* The whole batch may be a retry. */
    }
    if (key->verdict == SAME) {
        key->verdict = compare_key(check, question, connection);
    }
    return true; /* An error reply counts as a difference, and is not retried. */
}

void import_found_add(struct import_found *found, struct bytes name)
{
    buf_append_sized(&found->names, name);
    found->count++;
}

void import_found_deinit(struct import_found *found)
{
    buf_deinit(&found->names);
    found->count = 0;
}

/* Counts and removes the keys that are complete. An incomplete last key stays, as the first. */
static void count_keys(struct import_check *check)
{
    for (size_t i = 0; i < check->key_count; i++) {
        const struct import_asked *key = &check->keys[i];
        if (!key->is_whole) {
            continue;
        }
        switch (key->verdict) {
        case SAME: check->same++; break;
        case DIFFERENT: import_found_add(&check->different, name_of(check, i)); break;
        case MISSING: import_found_add(&check->missing, name_of(check, i)); break;
        case GONE: break;
        }
    }
    struct import_asked last = {.is_whole = true};
    if (check->key_count > 0) {
        last = check->keys[check->key_count - 1];
    }
    const size_t trimmed = last.is_whole ? buf_size(&check->names) : last.name_at;
    buf_trim(&check->names, trimmed);
    last.name_at = 0;
    last.before = last.verdict;
    check->key_count = last.is_whole ? 0 : 1;
    if (!last.is_whole) {
        check->keys[0] = last;
    }
}

/* Sends all waiting questions, and checks the answers. On failure, the reader has the error
 * message. */
static int ask_all(struct import_check *check)
{
    const int result = cluster_session_ask(check->reader, buf_bytes(&check->commands),
                                           check->question_count, take_answer, check);
    buf_clear(&check->commands);
    buf_clear(&check->answers);
    check->question_count = 0;
    check->streams_size = 0;
    if (result == Q_OK) {
        count_keys(check);
    }
    return result;
}

static int ask_if_full(struct import_check *check)
{
    const uint64_t size =
        buf_size(&check->answers) + buf_size(&check->commands) + check->streams_size;
    const bool is_full = check->question_count >= QUESTIONS_MAX || size >= ANSWERS_SIZE;
    return is_full ? ask_all(check) : Q_OK;
}

/* ---- records ---- */

/* count_command and lookup_command return the commands that query a collection's size, and its
 * elements by name. */
static const char *count_command(enum record_kind kind)
{
    if (kind == RECORD_LIST || kind == RECORD_ZSET) {
        return kind == RECORD_LIST ? "LLEN" : "ZCARD";
    }
    return kind == RECORD_HASH ? "HLEN" : "SCARD";
}

static const char *lookup_command(enum record_kind kind)
{
    if (kind == RECORD_ZSET) {
        return "ZMSCORE";
    }
    return kind == RECORD_HASH ? "HMGET" : "SMISMEMBER";
}

static void ask_bulk(struct import_check *check,
                     const struct bytes *words,
                     size_t count,
                     struct bytes answer)
{
    const size_t at = buf_size(&check->answers);
    resp_command(&check->commands, words, count);
    resp_word(&check->answers, answer);
    add_question(check, at, 0);
}

static int take_string(struct import_check *check, const struct record *record)
{
    begin_key(check, record->key, record->expires_ms);
    const struct bytes value = record->value;
    const struct bytes get[] = {bytes_of_text("GET"), record->key};
    const struct bytes head[] = {bytes_of_text("GETRANGE"), record->key, bytes_of_text("0"),
                                 bytes_of_text("7")};
    const struct bytes registers[] = {head[0], head[1], bytes_of_text("16"), bytes_of_text("-1")};
    /* Redis caches the result of PFCOUNT in bytes 8 to 15 of a HyperLogLog, and Quorate does not,
     * so those bytes are skipped. */
    if (!check->has_whole_sets && value.size > 16 && memcmp(value.data, "HYLL", 4) == 0) {
        ask_bulk(check, head, 4, bytes_of(value.data, 8));
        ask_bulk(check, registers, 4, bytes_of(value.data + 16, value.size - 16));
    } else {
        ask_bulk(check, get, 2, value);
    }
    check->keys[check->key_count - 1].is_whole = true;
    return ask_if_full(check);
}

/* Turns the waiting elements into a question: LRANGE for a list, and otherwise a lookup by name. */
static void ask_part(struct import_check *check)
{
    const struct bytes key = name_of(check, check->key_count - 1);
    const size_t at = buf_size(&check->answers);
    if (check->part_count == 0) {
        return;
    }
    if (check->kind == RECORD_LIST) {
        char from[24];
        char to[24];
        const uint64_t first = check->asked - check->part_count;
        (void)snprintf(from, sizeof from, "%llu", (unsigned long long)first);
        (void)snprintf(to, sizeof to, "%llu", (unsigned long long)(check->asked - 1));
        const struct bytes words[] = {bytes_of_text("LRANGE"), key, bytes_of_text(from),
                                      bytes_of_text(to)};
        resp_command(&check->commands, words, 4);
    } else {
        buf_append_format(&check->commands, "*%zu\r\n", check->part_count + 2);
        resp_word(&check->commands, bytes_of_text(lookup_command(check->kind)));
        resp_word(&check->commands, key);
        buf_append(&check->commands, buf_bytes(&check->part_names));
    }
    buf_append_format(&check->answers, "*%zu\r\n", check->part_count);
    buf_append(&check->answers, buf_bytes(&check->part));
    add_question(check, at, 0);
    check->questions[check->question_count - 1].has_scores = check->kind == RECORD_ZSET;
    buf_clear(&check->part_names);
    buf_clear(&check->part);
    check->part_count = 0;
}

static int compare_members(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Called when all members of a set have arrived, some perhaps twice. Sorts them and removes
 * duplicates, to match the reply of SMEMBERS. */
static void ask_whole_set(struct import_check *check)
{
    const struct bytes key = name_of(check, check->key_count - 1);
    const struct bytes words[] = {bytes_of_text("SMEMBERS"), key};
    const size_t at = buf_size(&check->answers);
    struct bytes *members = heap_alloc(check->part_count * sizeof *members);
    struct reader r = reader_of(buf_bytes(&check->part));
    for (size_t i = 0; i < check->part_count; i++) {
        members[i] = read_bytes(&r, read_u32(&r));
    }
    qsort(members, check->part_count, sizeof *members, compare_members);
    size_t count = 0;
    for (size_t i = 0; i < check->part_count; i++) {
        if (i == 0 || !bytes_equal(members[i], members[count - 1])) {
            members[count++] = members[i];
        }
    }
    resp_command(&check->commands, words, 2);
    resp_command(&check->answers, members, count); /* Encoded like a command: an array of bulks. */
    add_question(check, at, 0);
    heap_free(members);
    buf_clear(&check->part);
    check->part_count = 0;
}

static int take_whole_set(struct import_check *check, const struct record *record)
{
    if (buf_size(&check->part) <
        WHOLE_SET_MAX) { /* A larger set cannot be in the target, so the rest is dropped. */
        buf_append_sized(&check->part, record->value);
        check->part_count++;
    }
    if (!record->is_last) {
        return Q_OK;
    }
    ask_whole_set(check);
    check->keys[check->key_count - 1].is_whole = true;
    return ask_if_full(check);
}

static void take_score(struct import_check *check, struct bytes text)
{
    normalize_score(text, check->score, sizeof check->score);
}

static void ask_field_time(struct import_check *check, struct bytes name)
{
    const struct bytes words[] = {bytes_of_text("HPEXPIRETIME"),
                                  name_of(check, check->key_count - 1), bytes_of_text("FIELDS"),
                                  bytes_of_text("1"), name};
    const size_t at = buf_size(&check->answers);
    resp_command(&check->commands, words, 5);
    buf_append_format(&check->answers, "*1\r\n:%lld\r\n", (long long)check->field_ms);
    add_question(check, at, 0);
}

static int take_element(struct import_check *check, const struct record *record)
{
    if (check->kind == RECORD_SET && check->has_whole_sets) {
        return take_whole_set(check, record);
    }
    if (check->has_times && check->field_ms < 0 && !check->has_field) {
        struct reader r = reader_of(record->value);
        check->field_ms = (int64_t)read_u64(&r);
        return Q_OK;
    }
    if (check->field_ms > 0) {
        ask_field_time(check, record->value);
    }
    check->field_ms = -1;
    const bool is_zset = check->kind == RECORD_ZSET;
    check->has_field = (check->kind == RECORD_HASH || is_zset) && !check->has_field;
    if (check->has_field) {
        if (is_zset) {
            take_score(check, record->value);
        } else {
            resp_word(&check->part_names, record->value);
        }
        return Q_OK;
    }
    if (is_zset) {
        resp_word(&check->part_names, record->value);
        resp_word(&check->part, bytes_of_text(check->score));
    } else if (check->kind == RECORD_SET) {
        resp_word(&check->part_names, record->value);
        buf_append_text(&check->part, ":1\r\n");
    } else {
        resp_word(&check->part, record->value);
    }
    check->asked++;
    check->part_count++;
    const size_t size = buf_size(&check->part) + buf_size(&check->part_names);
    if (check->part_count >= PART_COUNT_MAX || size >= PART_SIZE || record->is_last) {
        ask_part(check);
    }
    if (record->is_last) {
        const bool is_list = check->kind == RECORD_LIST;
        /* SSCAN and HSCAN may have returned an element twice, and HLEN counts expired fields. */
        const bool has_expired = check->has_times && check->asked < check->count;
        ask_number(check, count_command(check->kind),
                   is_list || has_expired ? check->asked : check->count);
        check->keys[check->key_count - 1].is_whole = true;
    }
    return ask_if_full(check);
}

static int ask_target(void *context,
                      const struct bytes *words,
                      size_t count,
                      const struct resp_connection **out_answer)
{
    struct import_check *check = ((struct stream_sum *)context)->check;
    resp_command(&check->commands, words, count);
    const int result =
        cluster_session_ask(check->reader, buf_bytes(&check->commands), 1, NULL, NULL);
    buf_clear(&check->commands);
    const struct resp_connection *connection = check->reader->connection;
    *out_answer =
        result == Q_OK && connection->items[0].type != RESP_TYPE_ERROR ? connection : NULL;
    return result;
}

/* Asks the target for the whole stream. COUNT is the number of the source's pairs, which exceeds
 * that of its entries, so a longer stream in the target is noticed. */
static int ask_small_stream(struct import_check *check)
{
    import_stream_ask_whole(&check->commands, name_of(check, check->key_count - 1), check->asked);
    add_question(check, buf_size(&check->answers), 0);
    check->questions[check->question_count - 1].is_of_stream = true;
    check->questions[check->question_count - 1].digest = check->digest;
    check->streams_size += check->stream_size;
    check->keys[check->key_count - 1].is_whole = true;
    return ask_if_full(check);
}

/* Answers about a stream contain ages, so they cannot be compared byte by byte. Digests are
 * compared instead. */
static int take_stream_element(struct import_check *check, const struct record *record)
{
    check->has_field = !check->has_field;
    if (check->has_field) {
        buf_append(&check->part_names, record->value);
        return Q_OK;
    }
    check->digest +=
        import_stream_digest(buf_bytes(&check->part_names), record->value, check->has_rough_groups);
    check->asked++;
    check->stream_size += buf_size(&check->part_names) + record->value.size;
    buf_clear(&check->part_names);
    if (!record->is_last) {
        return Q_OK;
    }
    if (check->stream_size <= PART_SIZE) {
        return ask_small_stream(check);
    }
    int result = check->question_count > 0 ? ask_all(check) : Q_OK; /* Leaves only this key. */
    if (result == Q_OK && check->keys[0].verdict == SAME) {
        struct stream_sum sum = {.check = check, .digest = check->digest};
        const struct stream_reader reader = {
            .context = &sum, .ask = ask_target, .take = subtract_pair};
        result = import_stream_read(&reader, name_of(check, 0));
        check->keys[0].verdict = sum.digest == 0 ? SAME : DIFFERENT;
    }
    check->keys[check->key_count - 1].is_whole = true;
    count_keys(check);
    return result;
}

/* Adds a question: the bytes [from, end) of a bitmap must be `wanted`, or zeros if that is
 * empty. */
static void ask_range(struct import_check *check, uint64_t from, uint64_t end, struct bytes wanted)
{
    uint8_t rooms[2][20];
    const struct bytes words[] = {bytes_of_text(wanted.size > 0 ? "GETRANGE" : "BITCOUNT"),
                                  name_of(check, check->key_count - 1),
                                  resp_number((int64_t)from, rooms[0]),
                                  resp_number((int64_t)end - 1, rooms[1])};
    const size_t at = buf_size(&check->answers);
    if (wanted.size > 0) {
        ask_bulk(check, words, 4, wanted);
    } else if (from < end) {
        resp_command(&check->commands, words, 4);
        buf_append_text(&check->answers, ":0\r\n");
        add_question(check, at, 0);
    }
}

/* For a bitmap, `count` and `asked` are in bytes. */
static int take_bitmap_element(struct import_check *check, const struct record *record)
{
    check->has_field = !check->has_field;
    if (check->has_field) {
        return bytes_to_int64(record->value, &check->piece_offset) ? Q_OK : Q_EPROTO;
    }
    const uint64_t offset = (uint64_t)check->piece_offset;
    if (record->value.size == 0) {
        check->count = offset;
        ask_number(check, "STRLEN", offset);
    } else {
        ask_range(check, check->asked, offset, bytes_of(NULL, 0));
        check->asked = offset + record->value.size;
        ask_range(check, offset, check->asked, record->value);
    }
    if (record->is_last) {
        ask_range(check, check->asked, check->count, bytes_of(NULL, 0));
        check->keys[check->key_count - 1].is_whole = true;
    }
    return ask_if_full(check);
}

int import_check_take(void *context, const struct record *record)
{
    struct import_check *check = context;
    if (record->kind == RECORD_STRING) {
        return take_string(check, record);
    }
    if (record->kind == RECORD_ELEMENT && check->kind == RECORD_BITMAP) {
        return take_bitmap_element(check, record);
    }
    if (record->kind == RECORD_ELEMENT) {
        return (check->kind == RECORD_STREAM ? take_stream_element : take_element)(check, record);
    }
    begin_key(check, record->key, record->expires_ms);
    check->has_times = record->kind == RECORD_EXPIRING_HASH;
    check->field_ms = -1;
    check->kind = check->has_times ? RECORD_HASH : record->kind;
    check->count = record->count;
    check->asked = 0;
    check->stream_size = 0;
    check->digest = 0;
    check->has_field = false;
    return Q_OK;
}

int import_check_end_page(void *context)
{
    return ask_all(context);
}

void import_check_deinit(struct import_check *check)
{
    buf_deinit(&check->commands);
    buf_deinit(&check->answers);
    buf_deinit(&check->names);
    buf_deinit(&check->part_names);
    buf_deinit(&check->part);
    import_found_deinit(&check->different);
    import_found_deinit(&check->missing);
    heap_free(check->questions);
    heap_free(check->keys);
}
