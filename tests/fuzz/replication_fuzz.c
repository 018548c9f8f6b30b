/* libFuzzer target: what a master may send after PSYNC. It is parsed in one piece, and in pieces
 * chosen by the input's first byte from fresh memory: both must give the same events. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/prng.h"
#include "wire/replication.h"

#include <stdlib.h>

#define ARGS_MAX 16

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct outcome {
    int result;
    uint64_t digest;
    uint64_t offset;
};

/* The pieces of a snapshot depend on how the input is cut, and their bytes do not. */
static uint64_t digest_event(uint64_t digest,
                             const struct replication_event *event,
                             const struct bytes *args)
{
    if (event->kind == REPLICATION_SNAPSHOT) {
        for (size_t i = 0; i < event->bytes.size; i++) {
            digest = digest * 31 + event->bytes.data[i];
        }
        return digest;
    }
    for (size_t i = 0; i < event->arg_count; i++) {
        digest = hash_bytes_seeded(args[i], digest);
    }
    return hash_bytes_seeded(event->bytes, digest + event->kind);
}

static struct outcome parse(struct bytes in, struct prng *prng)
{
    struct replication_parser parser = {0};
    struct outcome outcome = {.result = Q_EAGAIN};
    size_t from = 0;
    size_t to = 0;
    while (outcome.result == Q_OK || (outcome.result == Q_EAGAIN && to < in.size)) {
        const size_t left = in.size - to;
        if (outcome.result == Q_EAGAIN) {
            to += prng == NULL ? left : (size_t)prng_between(prng, 1, left < 60 ? left : 60);
        }
        uint8_t *copy = malloc(to > from ? to - from : 1);
        Q_CHECK(copy != NULL);
        memcpy(copy, in.data + from, to - from);
        struct bytes args[ARGS_MAX];
        struct replication_event event;
        outcome.result = replication_parse(&parser, copy, to - from, args, ARGS_MAX, &event);
        if (outcome.result == Q_OK) {
            Q_CHECK(event.consumed <= to - from);
            outcome.digest = digest_event(outcome.digest, &event, args);
            from += event.consumed;
        }
        free(copy);
    }
    outcome.offset = parser.offset;
    return outcome;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct prng prng;
    prng_init(&prng, data[0]);
    const struct outcome whole = parse(bytes_of(data + 1, size - 1), NULL);
    const struct outcome pieces = parse(bytes_of(data + 1, size - 1), &prng);
    Q_CHECK(whole.result == pieces.result && whole.digest == pieces.digest &&
            whole.offset == pieces.offset);
    return 0;
}
