#include "sim/audit/key_count.h"

#include "base/hash.h"
#include "db/machine/keys.h"
#include "sim/fault/budget.h"
#include "sim/workload/sequence/sequencer.h"
#include "sim/world/world.h"

#include <stdio.h>

#define SCAN_COUNT 16

/* Adds the keys that a node's engine holds for a group, and checks that the group owns them. */
static void count_group(struct host *host, group_id group, struct key_audit_keys *keys)
{
    const struct engine_ops *ops = host->engine->ops;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_KEY);
    storage_key_space(&to, group, SPACE_ELEMENT);
    struct engine_iterator *iterator =
        ops->iterator_new(host->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    while (ops->iterator_next(iterator)) {
        uint64_t place = 0;
        struct bytes key;
        if (!storage_key_split(ops->iterator_key(iterator), &place, &key)) {
            violation_report(&host->world->violation, "tally", "node %u: a malformed key",
                             host->id);
            break;
        }
        struct reader r = reader_of(ops->iterator_value(iterator));
        struct value_header header;
        value_header_read(&r, &header);
        if (header.expires_ms != 0 &&
            header.expires_ms <= node_shard_ms(host->node->groups, group)) {
            continue; /* Expired, but not yet purged. */
        }
        keys->fading += header.expires_ms != 0;
        keys->count += header.expires_ms == 0;
        keys->hash += header.expires_ms == 0 ? hash_bytes(key) : 0;
        if (host_group_of_key(host, key) != group) {
            violation_report(&host->world->violation, "owner",
                             "node %u holds %.*s in group %u, it belongs to %u", host->id,
                             (int)key.size, (const char *)key.data, group,
                             host_group_of_key(host, key));
        }
    }
    ops->iterator_free(iterator);
}

/* Whether the group is in a keyspace that is not counted: the model clients', the SWAPDB
 * client's, the sequencers' or the cache. */
static bool is_of_database(const struct world *world, group_id group)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_shard *shard = map->version > 0 ? cluster_map_shard(map, group) : NULL;
    const uint16_t number = shard != NULL ? cluster_map_keyspace(map, shard->keyspace)->number : 0;
    return number != 0 && (number == world->options.database || number == SWAP_DB_DATABASE ||
                           number == SWAP_DB_DATABASE + 1 || number == CACHE_DATABASE ||
                           number == SEQUENCER_DATABASE);
}

/* Counts each group on the healthy node that has applied the most of its entries. */
static void count_all(struct world *world, struct key_audit_keys *out)
{
    *out = (struct key_audit_keys){0};
    for (group_id group = GROUP_FIRST; group < world->group_end; group++) {
        struct host *best = NULL;
        raft_index applied = 0;
        for (node_id id = 1; id <= world->options.node_count; id++) {
            const struct raft *raft = host_raft(&world->hosts[id], group);
            if (raft != NULL && budget_is_in_core(world, id) &&
                (best == NULL || raft->applied_index > applied)) {
                best = &world->hosts[id];
                applied = raft->applied_index;
            }
        }
        if (best != NULL && !is_of_database(world, group)) {
            count_group(best, group, out);
        }
    }
}

static void begin_count(struct world *world)
{
    world->tally = (struct key_audit){.next = KEY_AUDIT_SIZE, .cursor = "0"};
    count_all(world, &world->tally.keys);
}

/* Whether the keys are unchanged since the count began. If they have changed, restarts the
 * count. */
static bool is_steady(struct world *world)
{
    struct key_audit_keys now;
    count_all(world, &now);
    if (now.count == world->tally.keys.count && now.hash == world->tally.keys.hash) {
        return true;
    }
    begin_count(world);
    return false;
}

void key_audit_draw(struct world *world, struct operation *out)
{
    if (world->tally.next == KEY_AUDIT_NONE) {
        begin_count(world);
    }
    memset(out, 0, offsetof(struct operation, argument));
    out->kind = HISTORY_READ;
    out->tally = world->tally.next;
    out->is_closing = true;
    out->argument_size = strlen(world->tally.cursor);
    memcpy(out->argument, world->tally.cursor, out->argument_size);
}

void key_audit_encode(const struct operation *operation, struct buf *out)
{
    if (operation->tally == KEY_AUDIT_SIZE) {
        buf_append_text(out, "*1\r\n$6\r\nDBSIZE\r\n");
        return;
    }
    buf_append_format(out, "*4\r\n$4\r\nSCAN\r\n$%zu\r\n%.*s\r\n$5\r\nCOUNT\r\n$2\r\n%d\r\n",
                      operation->argument_size, (int)operation->argument_size, operation->argument,
                      SCAN_COUNT);
}

bool key_audit_accepts(const struct operation *operation, const struct resp_reply *reply)
{
    return reply->kind == (operation->tally == KEY_AUDIT_SIZE ? RESP_INTEGER : RESP_ARRAY);
}

static void check_count(struct world *world, const char *command, uint64_t count, uint64_t hash)
{
    const struct key_audit *tally = &world->tally;
    const struct key_audit_keys *keys = &tally->keys;
    const bool is_many = count >= keys->count && count <= keys->count + keys->fading;
    /* Hashes are compared only if no key has an expiry, since such keys may vanish during the
     * scan. */
    const bool is_same = tally->next != KEY_AUDIT_SCAN || keys->fading > 0 || keys->hash == hash;
    if (!is_many || !is_same) {
        violation_report(&world->violation, "tally",
                         "%s finds %llu keys%s, the shards hold %llu, and %llu that expire",
                         command, (unsigned long long)count, is_many ? ", not these" : "",
                         (unsigned long long)keys->count, (unsigned long long)keys->fading);
    }
}

/* Parses a SCAN reply: a cursor and keys, joined by ','. */
static void take_keys(struct key_audit *tally, struct bytes joined)
{
    size_t from = 0;
    for (size_t at = 0; at <= joined.size; at++) {
        if (at < joined.size && joined.data[at] != ',') {
            continue;
        }
        const struct bytes word = bytes_of(joined.data + from, at - from);
        if (from == 0) {
            (void)snprintf(tally->cursor, sizeof tally->cursor, "%.*s", (int)word.size,
                           (const char *)word.data);
        } else {
            tally->count++;
            tally->hash += hash_bytes(word);
        }
        from = at + 1;
    }
}

void key_audit_answered(struct world *world,
                        const struct operation *operation,
                        const struct resp_reply *reply)
{
    struct key_audit *tally = &world->tally;
    if (operation->tally != tally->next || !is_steady(world)) {
        return;
    }
    tally->steps++;
    if (tally->next == KEY_AUDIT_SIZE) {
        check_count(world, "DBSIZE", (uint64_t)reply->integer, 0);
        tally->next = KEY_AUDIT_SCAN;
        return;
    }
    take_keys(tally, reply->text);
    if (strcmp(tally->cursor, "0") == 0) {
        check_count(world, "SCAN", tally->count, tally->hash);
        tally->next = KEY_AUDIT_DONE;
    }
}

bool key_audit_is_done(const struct world *world)
{
    return world->tally.next == KEY_AUDIT_DONE;
}
