/* Fuzz: the victims of an EVICT entry, and the row that describes a candidate. Whatever is read as
 * a list is written as the same bytes, and the entry replies with an error exactly for the rest. */
#include "base/check.h"
#include "base/err.h"
#include "db/machine/eviction.h"
#include "db/machine/machine_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_entry(struct bytes victims, bool is_sound)
{
    struct engine *engine = memory_engine_new();
    struct machine machine = {.engine = engine, .entry_hlc = 1};
    struct buf reply = {0};
    machine.meta.layout = (struct layout){.is_on = true,
                                          .counted_to = KEY_PLACE_END,
                                          .live.counted_to = KEY_PLACE_END,
                                          .eviction_policy = EVICTION_ALLKEYS_LRU};
    string_write(&machine, bytes_of_text("k"), bytes_of_text("v"), 0);
    const struct request request = {.op = OP_EVICT, .args = &victims, .arg_count = 1};
    Q_CHECK(eviction_apply(&machine, &request, &reply) == Q_OK);
    struct reader r = reader_of(buf_bytes(&reply));
    struct reply_item item = {0};
    Q_CHECK(reply_read(&r, &item) && (item.kind == REPLY_INTEGER) == is_sound);
    Q_CHECK(machine_live_bytes(&machine) == (is_sound && item.integer == 1 ? 0 : 2));
    buf_deinit(&reply);
    machine_deinit(&machine);
    engine->ops->close(engine);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes in = bytes_of(data, size);
    struct reader r = reader_of(in);
    struct buf out = {0};
    struct eviction_victim victim;
    size_t count = 0;
    for (; eviction_victim_next(&r, &victim); count++) {
        eviction_victim_append(&out, victim);
    }
    Q_CHECK(r.failed ? buf_size(&out) < size : buf_size(&out) == size);
    Q_CHECK(bytes_equal(buf_bytes(&out), bytes_of(data, buf_size(&out))));
    buf_deinit(&out);
    check_entry(in, !r.failed && count <= EVICTION_VICTIMS_MAX);
    struct eviction_candidate candidate;
    (void)eviction_candidate_parse(bytes_of_text("k"), in, &candidate); /* Any result is fine. */
    return 0;
}
