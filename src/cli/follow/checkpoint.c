#include "cli/follow/checkpoint.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/os/clock.h"

#include <stdio.h>
#include <unistd.h>

#define FORMAT 1

static const char *const PHASE_NAMES[] = {[PHASE_NONE] = "",
                                          [PHASE_LOADING] = "loading",
                                          [PHASE_FOLLOWING] = "following",
                                          [PHASE_CLOSED] = "closed"};

static void encode(const struct checkpoint *checkpoint, struct buf *out)
{
    json_t *positions = json_array();
    json_t *databases = json_array();
    for (size_t i = 0; i < checkpoint->position_count; i++) {
        const struct position *position = &checkpoint->positions[i];
        (void)json_array_append_new(positions,
                                    json_pack("[sII]", position->id, (json_int_t)position->offset,
                                              (json_int_t)position->database));
    }
    for (size_t i = 0; i < checkpoint->database_count; i++) {
        (void)json_array_append_new(databases, json_integer(checkpoint->databases[i]));
    }
    json_t *json = json_pack(
        "{si ss sI sI sI sI so so}", "format", FORMAT, "phase", PHASE_NAMES[checkpoint->phase],
        "owner", (json_int_t)checkpoint->owner, "beat", (json_int_t)checkpoint->beat, "database",
        (json_int_t)checkpoint->database, "slots", (json_int_t)checkpoint->slots_digest,
        "positions", positions, "databases", databases);
    const size_t size = json_dumpb(json, NULL, 0, JSON_COMPACT);
    buf_added(out, json_dumpb(json, (char *)buf_reserve(out, size), size, JSON_COMPACT));
    json_decref(json);
}

static bool decode_position(json_t *json, struct position *position)
{
    const char *id = NULL;
    json_int_t offset = 0;
    int database = 0;
    if (json_unpack(json, "[sIi]", &id, &offset, &database) != 0 || offset < 0 || database < 0) {
        return false;
    }
    (void)snprintf(position->id, sizeof position->id, "%s", id);
    position->offset = (uint64_t)offset;
    position->database = (unsigned)database;
    return true;
}

static bool decode(const json_t *json, struct checkpoint *checkpoint)
{
    const json_t *positions = json_object_get(json, "positions");
    const json_t *databases = json_object_get(json, "databases");
    for (enum phase phase = PHASE_LOADING; phase <= PHASE_CLOSED; phase++) {
        if (strcmp(cluster_text(json, "phase"), PHASE_NAMES[phase]) == 0) {
            checkpoint->phase = phase;
        }
    }
    if (cluster_number(json, "format") != FORMAT || checkpoint->phase == PHASE_NONE ||
        json_array_size(positions) > MASTERS_MAX || json_array_size(databases) > DATABASES_MAX) {
        return false;
    }
    checkpoint->owner = (uint64_t)cluster_number(json, "owner");
    checkpoint->beat = (uint64_t)cluster_number(json, "beat");
    checkpoint->database = cluster_number(json, "database");
    checkpoint->slots_digest = (uint64_t)cluster_number(json, "slots");
    checkpoint->position_count = json_array_size(positions);
    checkpoint->database_count = json_array_size(databases);
    for (size_t i = 0; i < checkpoint->database_count; i++) {
        checkpoint->databases[i] = (unsigned)json_integer_value(json_array_get(databases, i));
    }
    bool is_sound = true;
    for (size_t i = 0; i < checkpoint->position_count && is_sound; i++) {
        is_sound = decode_position(json_array_get(positions, i), &checkpoint->positions[i]);
    }
    return is_sound;
}

/* Decodes the head from the last reply on the target's first session. */
static int take_stored(struct checkpoint *checkpoint, struct target *target)
{
    const struct resp_reply_item *value = &target->first.connection->items[0];
    struct buf stored = checkpoint->stored;
    buf_clear(&stored);
    *checkpoint = (struct checkpoint){.stored = stored};
    if (value->type == RESP_TYPE_NIL) {
        return Q_OK;
    }
    buf_append(&checkpoint->stored, value->bytes);
    json_t *json = json_loadb((const char *)value->bytes.data, value->bytes.size, 0, NULL);
    const bool is_sound = json != NULL && decode(json, checkpoint);
    json_decref(json);
    if (!is_sound) {
        (void)snprintf(target->error, sizeof target->error,
                       "the key " CHECKPOINT_HEAD " of keyspace %s is no checkpoint that this "
                       "version can read",
                       target->first.label);
    }
    return is_sound ? Q_OK : Q_EINVAL;
}

uint64_t checkpoint_new_owner(void)
{
    const uint64_t seed[] = {clock_monotonic_us(), clock_wall_ms(), (uint64_t)getpid()};
    return hash_bytes(bytes_of(seed, sizeof seed)) >> 12 | 1;
}

bool checkpoint_owns_key(struct bytes key)
{
    return bytes_starts_with(key, CHECKPOINT_PREFIX);
}

int checkpoint_load(struct checkpoint *checkpoint, struct target *target)
{
    const int result =
        target_ask(target, &target->first, bytes_of_text("GET " CHECKPOINT_HEAD "\r\n"), 1);
    return result == Q_OK ? take_stored(checkpoint, target) : result;
}

int checkpoint_save(struct checkpoint *checkpoint, struct target *target)
{
    checkpoint->beat++;
    struct buf text = {0};
    encode(checkpoint, &text);
    int result = target_compare_and_set(target, CHECKPOINT_HEAD, buf_bytes(&checkpoint->stored),
                                        buf_bytes(&text));
    result = result == Q_OK ? take_stored(checkpoint, target) : result;
    if (result == Q_OK && !bytes_equal(buf_bytes(&checkpoint->stored), buf_bytes(&text))) {
        result = Q_ELOCKED;
    }
    buf_deinit(&text);
    return result;
}

const char *checkpoint_keyspace(const struct checkpoint *checkpoint,
                                const struct target *target,
                                unsigned database,
                                char scratch[16])
{
    (void)snprintf(scratch, 16, "%u", database);
    return checkpoint->database >= 0 || database == 0 ? target->first.label : scratch;
}
