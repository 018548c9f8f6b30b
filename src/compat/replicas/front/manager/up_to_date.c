#include "compat/replicas/front/manager/up_to_date.h"

#include "base/hash.h"
#include "base/os/heap_array.h"
#include "compat/replicas/front/manager/manager.h"

/* More buckets keep more keys available, and cost more syncs after a failure. */
#define BUCKETS 32
/* Keeps a key's bucket independent of its shard. */
#define BUCKET_SEED 1

/* The times are values of `replicas->up_to_date.clock`. */
struct bucket {
    uint32_t members; /* Bit set of places. */
    uint32_t writers;
    uint64_t doubted_at; /* 0 = no write is in doubt. */
    /* When the node last missed a write, or joined `members`. A /status page from before that time
     * proves nothing. */
    uint64_t changed_at[NODES_MAX];
    /* All changes after `written_since` were writes that `written` covers. So a node that covers it
     * has missed none of them. */
    struct vector written;
    uint64_t written_since;
};

struct replicas_shard {
    int64_t id;
    struct bucket buckets[BUCKETS];
};

/* ---- all of these need REPLICAS_LOCK_UP_TO_DATE ---- */

/* Adds the shard if it is new. The result is valid until the next call. */
static struct replicas_shard *find_shard(struct replicas_up_to_date *sets, int64_t id)
{
    for (size_t i = 0; i < sets->shard_count; i++) {
        if (sets->shards[i].id == id) {
            return &sets->shards[i];
        }
    }
    ARRAY_APPEND(sets->shards, sets->shard_count, (struct replicas_shard){.id = id});
    return &sets->shards[sets->shard_count - 1];
}

static struct bucket *find_bucket(struct replicas *replicas, struct replicas_bucket name)
{
    return &find_shard(&replicas->up_to_date, name.shard)->buckets[name.index];
}

/* `write` is zero, unless the change is a write whose dot is known. */
static void set_members(struct replicas_up_to_date *sets,
                        struct bucket *bucket,
                        uint32_t members,
                        uint32_t changed,
                        struct dot write)
{
    sets->clock++;
    if (write.hlc == 0 || !vector_raise(&bucket->written, write)) {
        bucket->written.count = 0;
        bucket->written_since = sets->clock;
    }
    for (size_t i = 0; i < NODES_MAX; i++) {
        bucket->changed_at[i] = (changed >> i & 1) != 0 ? sets->clock : bucket->changed_at[i];
    }
    sets->is_unsaved |= members != bucket->members;
    bucket->members = members;
}

/* Returns whether the file has the sets. It also says that the cluster has been founded, so it is
 * not written before that. */
static bool save(struct replicas *replicas)
{
    struct replicas_up_to_date *sets = &replicas->up_to_date;
    if (!sets->is_unsaved || !replicas->is_founded) {
        return !sets->is_unsaved;
    }
    struct buf text = {0};
    buf_append_format(&text, "%zu\n{", replicas->count);
    for (size_t i = 0; i < sets->shard_count; i++) {
        buf_append_format(&text, "%s\"%lld\":", i > 0 ? "," : "", (long long)sets->shards[i].id);
        for (size_t k = 0; k < BUCKETS; k++) {
            buf_append_format(&text, "%c%u", k > 0 ? ',' : '[', sets->shards[i].buckets[k].members);
        }
        buf_append_text(&text, "]");
    }
    buf_append(&text, bytes_of("}\n", sizeof "}\n"));
    sets->is_unsaved = !replicas->env.write_file(replicas->env.context, REPLICAS_NODES_FILE,
                                                 (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
    return !sets->is_unsaved;
}

static void admit(struct replicas_up_to_date *sets,
                  struct bucket *bucket,
                  const struct replicas_coverage *coverage)
{
    uint32_t unchanged = 0;
    for (size_t i = 0; i < NODES_MAX; i++) {
        const bool has_writes = bucket->written_since <= coverage->since &&
                                vector_dominates(&coverage->applied[i], &bucket->written);
        unchanged |= bucket->changed_at[i] <= coverage->since || has_writes ? 1U << i : 0;
    }
    const uint32_t members = bucket->members & coverage->with_data;
    uint32_t complete = 0; /* The replicas that cover every node. */
    uint32_t admitted = 0;
    for (size_t i = 0; i < NODES_MAX; i++) {
        complete |= (coverage->with_data & ~coverage->covered[i]) == 0 ? 1U << i : 0;
        admitted |= (coverage->covered[i] & members & unchanged) != 0 ? 1U << i : 0;
    }
    complete &= coverage->holders;
    admitted = (members != 0 ? admitted : complete) & unchanged & ~members;
    if (admitted != 0) {
        set_members(sets, bucket, members | admitted, admitted, (struct dot){0});
    }
    if (complete != 0 && (bucket->members & coverage->holders & ~complete) == 0 &&
        bucket->doubted_at <= coverage->since) {
        bucket->doubted_at = 0;
    }
}

/* ---- public functions ---- */

void up_to_date_load(struct replicas *replicas, struct bytes text)
{
    struct replicas_up_to_date *sets = &replicas->up_to_date;
    json_t *shards = json_loadb((const char *)text.data, text.size, 0, NULL);
    const char *name = NULL;
    json_t *list = NULL;
    sets->clock++;
    json_object_foreach(shards, name, list)
    {
        int64_t id = 0;
        const bool is_valid =
            bytes_to_int64(bytes_of_text(name), &id) && json_array_size(list) == BUCKETS;
        for (size_t i = 0; i < BUCKETS && is_valid; i++) {
            /* The previous process may have ended during a write. */
            find_shard(sets, id)->buckets[i] =
                (struct bucket){.members = (uint32_t)json_integer_value(json_array_get(list, i)),
                                .doubted_at = sets->clock};
        }
    }
    json_decref(shards);
}

void up_to_date_save(struct replicas *replicas)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    replicas->up_to_date.is_unsaved = true;
    (void)save(replicas); /* The next write tries again. */
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
}

void up_to_date_deinit(struct replicas *replicas)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        json_decref(replicas->up_to_date.last_pages[i].status);
    }
    heap_free(replicas->up_to_date.shards);
    replicas->up_to_date = (struct replicas_up_to_date){0};
}

struct replicas_bucket up_to_date_bucket(int64_t shard, struct bytes key)
{
    return (struct replicas_bucket){.shard = shard,
                                    .index = hash_bytes_seeded(key, BUCKET_SEED) % BUCKETS};
}

uint32_t up_to_date_members(struct replicas *replicas, struct replicas_bucket name)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    const uint32_t members = find_bucket(replicas, name)->members;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return members;
}

bool up_to_date_is_settled(struct replicas *replicas, struct replicas_bucket name)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    const struct bucket *bucket = find_bucket(replicas, name);
    const bool is_settled = bucket->writers == 0 && bucket->doubted_at == 0;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return is_settled;
}

bool up_to_date_is_unchanged(struct replicas *replicas,
                             struct replicas_bucket name,
                             size_t place,
                             uint64_t since)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    const bool is_unchanged = find_bucket(replicas, name)->changed_at[place] <= since;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return is_unchanged;
}

void up_to_date_begin_write(struct replicas *replicas, struct replicas_bucket name)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    find_bucket(replicas, name)->writers++;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
}

void up_to_date_end_write(struct replicas *replicas, struct replicas_bucket name, bool is_in_doubt)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    struct bucket *bucket = find_bucket(replicas, name);
    bucket->writers--;
    bucket->doubted_at = is_in_doubt ? ++replicas->up_to_date.clock : bucket->doubted_at;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
}

bool up_to_date_shrink(struct replicas *replicas,
                       struct replicas_bucket name,
                       uint32_t places,
                       struct dot write)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    struct bucket *bucket = find_bucket(replicas, name);
    const uint32_t members = bucket->members & places;
    if (members != 0) {
        set_members(&replicas->up_to_date, bucket, members, ~places, write);
    }
    const bool is_done = members != 0 && save(replicas);
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return is_done;
}

bool up_to_date_remove(struct replicas *replicas, size_t place)
{
    struct replicas_up_to_date *sets = &replicas->up_to_date;
    const uint32_t bit = 1U << place;
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    for (size_t i = 0; i < sets->shard_count * BUCKETS; i++) {
        struct bucket *bucket = &sets->shards[i / BUCKETS].buckets[i % BUCKETS];
        set_members(sets, bucket, bucket->members & ~bit, bit, (struct dot){0});
    }
    const bool is_done = save(replicas) || !replicas->is_founded;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return is_done;
}

uint64_t up_to_date_now(struct replicas *replicas)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    const uint64_t now = replicas->up_to_date.clock;
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return now;
}

struct replicas_page up_to_date_last_page(struct replicas *replicas,
                                          size_t place,
                                          struct replicas_page page)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    struct replicas_page *last = &replicas->up_to_date.last_pages[place];
    if (page.status != NULL && page.since >= last->since) {
        json_decref(last->status);
        *last = (struct replicas_page){json_incref(page.status), page.since};
    }
    page = (struct replicas_page){json_incref(last->status), last->since};
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    return page;
}

void up_to_date_admit(struct replicas *replicas,
                      const struct replicas_coverage *shards,
                      size_t count)
{
    replicas_lock(replicas, REPLICAS_LOCK_UP_TO_DATE);
    for (size_t i = 0; i < count; i++) {
        struct replicas_shard *shard = find_shard(&replicas->up_to_date, shards[i].shard);
        for (size_t k = 0; k < BUCKETS; k++) {
            admit(&replicas->up_to_date, &shard->buckets[k], &shards[i]);
        }
    }
    (void)save(replicas); /* A stored set that is too small is safe. */
    replicas_unlock(replicas, REPLICAS_LOCK_UP_TO_DATE);
}
