#include "sim/workload/bulk.h"

#include "sim/world/world.h"

#define WRITERS            4
#define BATCHES_PER_SECOND 20
#define VALUE_SIZE         UINT64_C(8192)
#define BATCH_MAX          16

static void add_set(struct actor *actor, uint64_t key, uint64_t size)
{
    struct buf *out = &actor->connection.request;
    buf_append_format(out, "*3\r\n$3\r\nSET\r\n$13\r\nbulk:%08llu\r\n$%llu\r\n",
                      (unsigned long long)key, (unsigned long long)size);
    uint8_t *value = buf_reserve(out, size + sizeof(uint64_t));
    for (uint64_t at = 0; at < size; at += sizeof(uint64_t)) {
        const uint64_t word = prng_next(&actor->prng);
        memcpy(value + at, &word, sizeof word);
    }
    buf_added(out, size);
    buf_append_text(out, "\r\n");
    actor->reply_count++;
    actor->world->catch_up.bulk.sent_bytes += size;
}

static void write_batch(struct actor *actor)
{
    struct world *world = actor->world;
    struct bulk *bulk = &world->catch_up.bulk;
    const uint64_t key_count = world->options.data_size / VALUE_SIZE;
    if (actor->connection.host == bulk->avoided) {
        connection_hang_up(&actor->connection);
        return;
    }
    if (bulk->rate == 0) {
        return;
    }
    if (world->options.bulk_leaderless && !actor->is_greeted) {
        actor_send(actor, "SELECT %d", BULK_DATABASE);
        actor->is_greeted = true;
    }
    if (bulk->large_size > 0) {
        add_set(actor, key_count, bulk->large_size);
        bulk->large_size = 0;
        return;
    }
    /* After a pause, make up for at most half a second of writes. */
    if (bulk->due_us + SECOND / 2 < world->now_us) {
        bulk->due_us = world->now_us - SECOND / 2;
    }
    for (int i = 0; i < BATCH_MAX && bulk->due_us <= world->now_us; i++) {
        add_set(actor, bulk->sent_count++ % key_count, VALUE_SIZE);
        bulk->due_us += VALUE_SIZE * SECOND / bulk->rate;
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    if (reply->kind == RESP_ERROR) {
        catch_up_audit_error(actor->world, actor->connection.host, reply->text);
    } else if (reply->kind != RESP_STATUS) {
        actor_report_reply(actor, reply);
    }
}

static void on_disconnect(struct actor *actor)
{
    catch_up_audit_error(actor->world, NODE_NONE, bytes_of_text("no reply"));
}

static const struct actor_role WRITER = {.name = "bulk writer",
                                         .fill_batch = write_batch,
                                         .on_reply = on_reply,
                                         .on_disconnect = on_disconnect,
                                         .stays = true};

void bulk_init(struct world *world)
{
    const uint32_t batches = (uint32_t)(world->options.duration_us * BATCHES_PER_SECOND / SECOND);
    for (uint32_t i = 0; i < WRITERS; i++) {
        actors_add(world, &WRITER, i, batches);
    }
}

void bulk_set_rate(struct world *world, uint64_t rate)
{
    world->catch_up.bulk.rate = rate;
    world->catch_up.bulk.due_us = world->now_us;
}

bool bulk_is_idle(const struct world *world)
{
    for (uint32_t i = 0; i < world->actors.count; i++) {
        const struct actor *actor = &world->actors.all[i];
        if (actor->role == &WRITER && actor->replies_due > 0) {
            return false;
        }
    }
    return true;
}
