/* libFuzzer target: Thrift's calls and replies. Whatever is taken must have been refused in no part
 * of it, and says the same when it is written and read again. */
#include "base/check.h"
#include "base/err.h"
#include "compat/ring/wire/thrift.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_kv(const struct thrift_kv *a, const struct thrift_kv *b)
{
    Q_CHECK(a->has_key == b->has_key && a->key == b->key);
    Q_CHECK(a->has_value == b->has_value && bytes_equal(a->value, b->value));
    Q_CHECK(a->has_time == b->has_time && a->time == b->time);
}

static void write_and_read(const struct thrift_call *call)
{
    const size_t size = thrift_size_max(&call->kv, call->level);
    uint8_t *memory = malloc(size);
    Q_CHECK(memory != NULL);
    struct writer w = writer_of(memory, size);
    struct thrift_call again;
    size_t consumed = 0;
    thrift_write_call(&w, call);
    Q_CHECK(!w.failed);
    const int result = thrift_read_call(bytes_of(memory, writer_size(&w)), &again, &consumed);
    Q_CHECK(result == Q_OK && consumed == writer_size(&w));
    Q_CHECK(again.method == call->method && again.sequence == call->sequence);
    Q_CHECK(bytes_equal(again.level, call->level) && again.server == call->server);
    check_kv(&again.kv, &call->kv);
    free(memory);
}

/* Copied, so that a byte too much is seen. */
static uint8_t *copy_of(const uint8_t *data, size_t size)
{
    uint8_t *copy = malloc(size + (size == 0));
    Q_CHECK(copy != NULL);
    if (size > 0) {
        memcpy(copy, data, size);
    }
    return copy;
}

static void read_calls(struct bytes in)
{
    size_t consumed = 0;
    struct thrift_call call;
    while (thrift_read_call(in, &call, &consumed) == Q_OK) {
        Q_CHECK(consumed > 0 && consumed <= in.size);
        /* Whole only with its last byte. */
        uint8_t *part = copy_of(in.data, consumed - 1);
        size_t ignored = 0;
        Q_CHECK(thrift_read_call(bytes_of(part, consumed - 1), &call, &ignored) == Q_EAGAIN);
        free(part);
        if (call.method != THRIFT_UNKNOWN_METHOD) {
            write_and_read(&call);
        }
        in = bytes_of(in.data + consumed, in.size - consumed);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *copy = copy_of(data, size);
    struct thrift_reply reply;
    size_t consumed = 0;
    read_calls(bytes_of(copy, size));
    for (int method = THRIFT_CLIENT_GET; method <= THRIFT_GET_INFO; method++) {
        const int result =
            thrift_read_reply(bytes_of(copy, size), (enum thrift_method)method, &reply, &consumed);
        Q_CHECK(result != Q_OK || (consumed > 0 && consumed <= size));
    }
    free(copy);
    return 0;
}
