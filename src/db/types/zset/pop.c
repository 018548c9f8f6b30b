/* ZPOPMIN, ZPOPMAX, ZMPOP, and the non-waiting part of their blocking forms. */
#include "base/err.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/text/timeout.h"
#include "db/types/zset/zset.h"

enum pop_form {
    POP_FLAT,  /* [member, score] */
    POP_PAIRS, /* Pairs of member and score. */
    POP_KEYED, /* [key, member, score] */
    POP_NESTED /* [key, [[member, score] ...]] */
};

struct pop {
    const struct bytes *keys; /* Pop from the first of these that has members. */
    size_t key_count;
    bool from_max;
    int64_t count;
    enum pop_form form;
};

static void reply_head(const struct pop *pop, struct bytes key, uint64_t count, struct buf *reply)
{
    switch (pop->form) {
    case POP_FLAT: reply_array(reply, 2); break;
    case POP_PAIRS: zset_reply_head(reply, count, true); break;
    case POP_KEYED:
        reply_array(reply, 3);
        reply_bulk(reply, key);
        break;
    case POP_NESTED:
        reply_array(reply, 2);
        reply_bulk(reply, key);
        zset_reply_head(reply, count, false);
        break;
    }
}

static void pop_members(struct zset *zset,
                        struct bytes key,
                        const struct pop *pop,
                        struct buf *reply)
{
    const uint64_t total = zset_count(zset);
    const uint64_t count = (uint64_t)pop->count < total ? (uint64_t)pop->count : total;
    const size_t start = buf_size(reply);
    reply_head(pop, key, count, reply);
    struct zset_member member;
    for (uint64_t i = 0; i < count && zset_at(zset, pop->from_max ? total - 1 - i : i, &member);
         i++) {
        if (pop->form == POP_NESTED) {
            reply_array(reply, 2);
        }
        zset_reply_member(zset->machine, reply, member, true);
        if (buf_size(reply) - start > WRITE_REPLY_SIZE_MAX) {
            buf_chop_to(reply, start);
            reply_error(reply, "TOOBIG",
                        "the reply would have more than %zu bytes; pop fewer members",
                        WRITE_REPLY_SIZE_MAX);
            return;
        }
    }
    if (count > 0) {
        zset_remove_span(zset, pop->from_max ? (struct zset_span){total - count, total}
                                             : (struct zset_span){0, count});
        notify_event(zset->machine, pop->from_max ? "zpopmax" : "zpopmin", key);
        zset_save(zset);
    }
}

static int pop_first(struct machine *machine, const struct pop *pop, struct buf *reply)
{
    for (size_t i = 0; i < pop->key_count; i++) {
        struct zset zset;
        const bool is_open = zset_open(&zset, machine, pop->keys[i], reply);
        const bool has_members = is_open && zset_count(&zset) > 0;
        if (has_members) {
            pop_members(&zset, pop->keys[i], pop, reply);
        }
        const int err = zset_close(&zset);
        if (err != Q_OK || !is_open || has_members) {
            return err;
        }
    }
    if (pop->form == POP_FLAT || pop->form == POP_PAIRS) {
        reply_array(reply, 0);
    } else {
        reply_nil_array(reply);
    }
    return Q_OK;
}

int zset_pop(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct pop pop = {.keys = request->args,
                      .key_count = 1,
                      .from_max = request->op == command_rows[CMD_ZPOPMAX].op,
                      .count = 1,
                      .form = request->arg_count > 1 ? POP_PAIRS : POP_FLAT};
    const bool is_good =
        request->arg_count == 1 ||
        (request->arg_count == 2
             ? parse_count(request->args[1], "value is out of range, must be positive", &pop.count,
                           reply)
             : parse_syntax_error(reply));
    return is_good ? pop_first(machine, &pop, reply) : Q_OK;
}

int zset_pop_first_ready(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct pop pop = {.keys = request->args,
                            .key_count = request->arg_count - 1,
                            .from_max = request->op == command_rows[CMD_BZPOPMAX].op,
                            .count = 1,
                            .form = POP_KEYED};
    uint64_t timeout_ms = 0;
    return parse_timeout(request->args[pop.key_count], &timeout_ms, reply)
               ? pop_first(machine, &pop, reply)
               : Q_OK;
}

int zset_pop_first(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct multi_pop asked;
    if (!parse_multi_pop(request, "MIN", "MAX", &asked, reply)) {
        return Q_OK;
    }
    const struct pop pop = {.keys = asked.keys,
                            .key_count = asked.key_count,
                            .from_max = asked.is_from_back,
                            .count = asked.count,
                            .form = POP_NESTED};
    return pop_first(machine, &pop, reply);
}
