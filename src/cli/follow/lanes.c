#include "cli/follow/lanes.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/follow/lanes_private.h"
#include "cli/import/state.h"
#include "core/cluster/slot.h"

/* The most keys in one MGET or DEL. */
#define PAGE_COUNT 2048

/* ---- keys ---- */

static void find_tags(struct import_lanes *lanes)
{
    lanes->tags = heap_alloc(SLOT_COUNT * sizeof *lanes->tags);
    size_t found = 0;
    for (uint32_t tag = 1; found < SLOT_COUNT; tag++) {
        uint8_t text[20];
        uint32_t *known = &lanes->tags[slot_of_key(resp_number(tag, text))];
        if (*known == 0) {
            *known = tag;
            found++;
        }
    }
}

struct bytes lane_key(struct import_lanes *lanes, const struct lane *lane, char out[LANE_TEXT_SIZE])
{
    const size_t index = (size_t)(lane - lane->space->lanes);
    if (!lane->space->is_sharded) {
        (void)snprintf(out, LANE_TEXT_SIZE, CHECKPOINT_PREFIX ":%zu", index);
        return bytes_of_text(out);
    }
    if (lanes->tags == NULL) {
        find_tags(lanes);
    }
    (void)snprintf(out, LANE_TEXT_SIZE, CHECKPOINT_PREFIX ":{%u}", lanes->tags[index]);
    return bytes_of_text(out);
}

/* Sends the command `name` with the keys of up to PAGE_COUNT lanes, from index `from` on. */
static int ask_page(struct import_lanes *lanes, struct space *space, const char *name, size_t from)
{
    const size_t left = space->lane_count - from;
    const size_t count = left < PAGE_COUNT ? left : PAGE_COUNT;
    struct buf command = {0};
    buf_append_format(&command, "*%zu\r\n", count + 1);
    resp_word(&command, bytes_of_text(name));
    for (size_t i = 0; i < count; i++) {
        char key[LANE_TEXT_SIZE];
        resp_word(&command, lane_key(lanes, &space->lanes[from + i], key));
    }
    const int result = target_ask(lanes->target, &space->reader, buf_bytes(&command), 1);
    buf_deinit(&command);
    return result;
}

/* Parses the value of a lane's key: "STREAM OFFSET". */
static void take_value(struct import_lanes *lanes, struct lane *lane, struct bytes value)
{
    int64_t stream = 0;
    int64_t offset = 0;
    if (bytes_to_int64(resp_info_take(&value, ' '), &stream) && bytes_to_int64(value, &offset) &&
        stream >= 0 && stream < MASTERS_MAX) {
        lane->stream = (size_t)stream;
        lane->applied = (uint64_t)offset;
        if (lane->applied > lanes->furthest[stream]) {
            lanes->furthest[stream] = lane->applied;
        }
    }
}

static int read_keys(struct import_lanes *lanes, struct space *space)
{
    for (size_t from = 0; from < space->lane_count; from += PAGE_COUNT) {
        const int result = ask_page(lanes, space, "MGET", from);
        if (result != Q_OK) {
            return result;
        }
        const struct resp_connection *reply = space->reader.connection;
        for (size_t i = 1; i < reply->item_count && from + i <= space->lane_count; i++) {
            take_value(lanes, &space->lanes[from + i - 1], reply->items[i].bytes);
        }
    }
    return Q_OK;
}

int lanes_delete_keys(struct import_lanes *lanes, struct space *space)
{
    int result = Q_OK;
    for (size_t from = 0; from < space->lane_count && result == Q_OK; from += PAGE_COUNT) {
        result = ask_page(lanes, space, "DEL", from);
    }
    return result;
}

int lanes_count_data(struct import_lanes *lanes,
                     struct space *space,
                     int64_t *out_count,
                     int64_t *out_own)
{
    int64_t count = 0;
    int64_t own = 0;
    int result = target_ask_number(lanes->target, &space->reader, "DBSIZE", &count);
    result = result == Q_OK ? target_ask_number(lanes->target, &space->reader,
                                                IMPORT_COUNT_OWN_KEYS " " CHECKPOINT_HEAD, &own)
                            : result;
    for (size_t from = 0; from < space->lane_count && result == Q_OK; from += PAGE_COUNT) {
        result = ask_page(lanes, space, "EXISTS", from);
        own += result == Q_OK ? space->reader.connection->items[0].number : 0;
    }
    *out_count = count - own;
    *out_own = own;
    return result;
}

/* ---- keyspaces ---- */

int lanes_record_state(struct import_lanes *lanes,
                       struct space *space,
                       enum import_state state,
                       uint32_t write_digest)
{
    const struct import_record record = {.database = (uint16_t)space->database,
                                         .state = (uint8_t)state,
                                         .is_all = lanes->checkpoint->database < 0,
                                         .write_digest = write_digest};
    return import_state_set(lanes->target->client, &space->reader, record) == Q_OK
               ? Q_OK
               : target_fail(lanes->target, Q_EUNAVAILABLE, "keyspace %s: %s", space->reader.label,
                             space->reader.error);
}

void lanes_clear(struct import_lanes *lanes)
{
    for (struct space *space = lanes->spaces; space < lanes->spaces + lanes->space_count; space++) {
        for (size_t i = 0; i < space->lane_count; i++) {
            resp_batch_deinit(&space->lanes[i].commands);
            buf_deinit(&space->lanes[i].units);
        }
        heap_free(space->lanes);
        cluster_session_close(&space->reader);
    }
    for (size_t i = 0; i < LANE_CONNECTIONS; i++) {
        cluster_session_close(&lanes->connections[i]);
    }
    buf_deinit(&lanes->waiting);
    heap_free(lanes->tags);
    *lanes = (struct import_lanes){.target = lanes->target, .checkpoint = lanes->checkpoint};
}

struct space *lanes_find(struct import_lanes *lanes, unsigned database)
{
    for (size_t i = 0; i < lanes->space_count; i++) {
        if (lanes->spaces[i].database == database) {
            return &lanes->spaces[i];
        }
    }
    return NULL;
}

/* Sets space->is_sharded by testing whether a transaction may have keys of two hash slots. */
static int probe_shards(struct import_lanes *lanes, struct space *space)
{
    const struct bytes commands = bytes_of_text("MULTI\r\nEXISTS a\r\nEXISTS b\r\nDISCARD\r\n");
    const int result = target_ask(lanes->target, &space->reader, commands, 4);
    space->is_sharded = result == Q_EINVAL && strstr(lanes->target->error, ": CROSSSLOT") != NULL;
    return space->is_sharded ? Q_OK : result;
}

int lanes_open(struct import_lanes *lanes, unsigned database, struct space **out_space)
{
    if (lanes->space_count == DATABASES_MAX) {
        return target_fail(lanes->target, Q_EINVAL, "the source uses more than %d databases",
                           DATABASES_MAX);
    }
    char scratch[16];
    const char *keyspace = checkpoint_keyspace(lanes->checkpoint, lanes->target, database, scratch);
    struct space *space = &lanes->spaces[lanes->space_count++];
    *space = (struct space){.database = database, .reader = target_reader(lanes->target, keyspace)};
    const int result = probe_shards(lanes, space);
    if (result != Q_OK) {
        return result;
    }
    lanes->has_shards |= space->is_sharded;
    space->lane_count = space->is_sharded ? SLOT_COUNT : lanes->checkpoint->position_count;
    space->lanes = heap_alloc((space->lane_count + 1) * sizeof *space->lanes);
    for (size_t i = 0; i < space->lane_count; i++) {
        space->lanes[i].space = space;
        space->lanes[i].batch_count = LANE_BATCH_FIRST;
    }
    *out_space = space;
    return read_keys(lanes, space);
}

/* ---- commands ---- */

struct lane *lane_of(struct space *space, const struct origin *origin, struct bytes key)
{
    return &space->lanes[space->is_sharded ? slot_of_key(key) : origin->stream];
}

bool lane_has_applied(const struct lane *lane, const struct origin *origin)
{
    return origin->offset <= lane->applied;
}

static struct lane_unit *last_unit(struct lane *lane)
{
    return (struct lane_unit *)(void *)(lane->units.data + lane->units.end) - 1;
}

void lanes_add(struct import_lanes *lanes,
               struct lane *lane,
               const struct origin *origin,
               const struct bytes *words,
               size_t count)
{
    if (lane_has_applied(lane, origin)) {
        return;
    }
    const bool is_first = buf_size(&lane->units) == 0;
    if (is_first) {
        buf_append(&lanes->waiting, bytes_of((const void *)&lane, sizeof(struct lane *)));
        lane->stream = origin->stream;
    }
    if (is_first || last_unit(lane)->transaction != origin->transaction) {
        const struct lane_unit unit = {.transaction = origin->transaction};
        buf_append(&lane->units, bytes_of(&unit, sizeof unit));
    }
    const size_t size = buf_size(&lane->commands.bytes);
    resp_batch_add(&lane->commands, words, count);
    last_unit(lane)->offset = origin->offset;
    last_unit(lane)->end = lane->commands.count;
    lanes->waiting_count++;
    lanes->waiting_size += buf_size(&lane->commands.bytes) - size;
}

void lanes_add_flush(struct import_lanes *lanes, struct space *space, const struct origin *origin)
{
    struct lane *lane = &space->lanes[0];
    const struct bytes words[] = {bytes_of_text("FLUSHDB"), bytes_of_text("Q.HOLDEXPIRY")};
    if (!lane_has_applied(lane, origin)) {
        lanes_add(lanes, lane, origin, &words[0], 1);
        lanes_add(lanes, lane, origin, &words[1], 1);
        last_unit(lane)->flushes = true;
        lanes->has_flush = true;
    }
}
