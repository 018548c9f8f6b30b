/* Records which client may have cached which key. Such a pair is a registration; it ends with its
 * first invalidation. */
#include "base/hash.h"
#include "base/os/heap.h"
#include "front/tracking/private.h"

struct tracked_key {
    struct hash_entry entry;
    struct list registrations;
    keyspace_id keyspace;
    size_t size;
    uint8_t name[];
};

/* One client's interest in one key. The feed may report a write after a read has already seen it;
 * comparing versions avoids an invalidation in that case. */
struct registration {
    struct hash_entry entry;
    struct tracked_key *key;
    struct tracker *tracker;
    struct list key_link;
    struct list tracker_link;
    struct list age_link;
    size_t read_count; /* Reads in flight. */
    uint64_t cached;   /* The version that the client may have cached; 0 = none. */
    uint64_t changed;  /* The version that the feed reported during those reads; 0 = none. */
};

static struct bytes name_of(const struct tracked_key *key)
{
    return bytes_of(key->name, key->size);
}

static uint64_t merge_versions(uint64_t known, uint64_t version)
{
    return known == 0 || known == version ? version : VERSION_UNKNOWN;
}

static struct tracked_key *find_key(const struct tracking *tracking,
                                    keyspace_id keyspace,
                                    struct bytes name,
                                    uint64_t *out_hash)
{
    *out_hash = hash_bytes_seeded(name, tracking->seed + keyspace);
    struct hash_entry *at = hash_table_chain(&tracking->keys, *out_hash);
    for (; at != NULL; at = at->next) {
        struct tracked_key *key = LIST_ITEM(at, struct tracked_key, entry);
        if (at->hash == *out_hash && key->keyspace == keyspace && bytes_equal(name_of(key), name)) {
            return key;
        }
    }
    return NULL;
}

static struct tracked_key *need_key(struct tracking *tracking,
                                    keyspace_id keyspace,
                                    struct bytes name)
{
    uint64_t hash = 0;
    struct tracked_key *key = find_key(tracking, keyspace, name, &hash);
    if (key != NULL) {
        return key;
    }
    key = heap_alloc(sizeof *key + name.size);
    key->keyspace = keyspace;
    key->size = name.size;
    if (name.size > 0) {
        memcpy(key->name, name.data, name.size);
    }
    list_init(&key->registrations);
    hash_table_add(&tracking->keys, &key->entry, hash);
    tracking->memory += sizeof *key + name.size;
    return key;
}

static struct registration *need_registration(struct tracker *tracker, struct tracked_key *key)
{
    struct tracking *tracking = tracking_of(tracker);
    const uint64_t id = tracker->resp->session->id;
    const uint64_t hash = hash_bytes_seeded(bytes_of(&id, sizeof id), key->entry.hash);
    struct hash_entry *at = hash_table_chain(&tracking->registrations, hash);
    for (; at != NULL; at = at->next) {
        struct registration *known = LIST_ITEM(at, struct registration, entry);
        if (known->key == key && known->tracker == tracker) {
            list_remove(&known->age_link);
            list_append(&tracking->by_age, &known->age_link);
            return known;
        }
    }
    struct registration *registration = heap_alloc(sizeof *registration);
    registration->key = key;
    registration->tracker = tracker;
    list_append(&key->registrations, &registration->key_link);
    list_append(&tracker->registrations, &registration->tracker_link);
    list_append(&tracking->by_age, &registration->age_link);
    hash_table_add(&tracking->registrations, &registration->entry, hash);
    tracking->memory += sizeof *registration;
    return registration;
}

/* Frees the registration if the client neither caches nor is reading the key. Frees the key
 * together with its last registration. */
static void drop_if_unused(struct registration *registration)
{
    if (registration->cached != 0 || registration->read_count > 0) {
        return;
    }
    struct tracking *tracking = tracking_of(registration->tracker);
    struct tracked_key *key = registration->key;
    list_remove(&registration->key_link);
    list_remove(&registration->tracker_link);
    list_remove(&registration->age_link);
    hash_table_remove(&tracking->registrations, &registration->entry);
    tracking->memory -= sizeof *registration;
    heap_free(registration);
    if (list_is_empty(&key->registrations)) {
        hash_table_remove(&tracking->keys, &key->entry);
        tracking->memory -= sizeof *key + key->size;
        heap_free(key);
    }
}

static void invalidate_registered(struct registration *registration, struct slot *cause)
{
    invalidate_key(registration->tracker, name_of(registration->key), cause);
    registration->cached = 0;
}

/* Stops at a key that is being read. The limits on requests in flight bound the number of such
 * keys. */
void tracked_keys_trim(struct tracking *tracking)
{
    const struct budget *budget = tracking->front->share.memory;
    const size_t quarter = budget != NULL ? budget->limit / 4 : 0;
    const uint64_t keys_max = tracking->front->settings.tracked_keys_max;
    while ((tracking->memory > quarter && tracking->memory > TRACKING_MEMORY_LEAST) ||
           (keys_max > 0 && tracking->keys.count > keys_max)) {
        struct registration *oldest =
            LIST_ITEM(list_first(&tracking->by_age), struct registration, age_link);
        if (oldest->read_count > 0) {
            return;
        }
        invalidate_registered(oldest, NULL);
        drop_if_unused(oldest);
    }
}

struct registration *registration_begin_read(struct tracker *tracker,
                                             keyspace_id keyspace,
                                             struct bytes key)
{
    struct tracking *tracking = tracking_of(tracker);
    struct registration *registration =
        need_registration(tracker, need_key(tracking, keyspace, key));
    registration->read_count++;
    tracked_keys_trim(tracking);
    return registration;
}

void registration_end_read(struct registration *registration, uint64_t version, bool is_cacheable)
{
    const bool is_outdated = registration->changed == VERSION_UNKNOWN ||
                             (registration->changed != 0 && registration->changed != version);
    /* With BCAST a key is registered only while it is being read, to catch an invalidation that
     * overtakes the reply. */
    const bool is_broadcast = registration->tracker->is_broadcast;
    if (version != 0 && (is_outdated || !is_cacheable)) {
        invalidate_registered(registration, NULL);
    } else if (version != 0 && !is_broadcast) {
        registration->cached = merge_versions(registration->cached, version);
    }
    if (--registration->read_count == 0) {
        registration->changed = 0;
    }
    drop_if_unused(registration);
}

static void note_change(struct registration *registration,
                        const struct followed *followed,
                        const struct change_event *change)
{
    const struct tracker *tracker = registration->tracker;
    const bool is_outdated =
        registration->cached != 0 && registration->cached != change->version.hlc;
    struct slot *own =
        is_outdated || tracker->skips_own ? followed_own_write(followed, tracker, change) : NULL;
    if (tracker->skips_own && own != NULL) {
        return;
    }
    if (is_outdated) {
        invalidate_registered(registration, own);
    }
    if (registration->read_count > 0) {
        registration->changed = merge_versions(registration->changed, change->version.hlc);
    }
    drop_if_unused(registration);
}

void tracked_keys_changed(struct tracking *tracking,
                          const struct followed *followed,
                          const struct change_event *change)
{
    uint64_t hash = 0;
    struct tracked_key *key = find_key(tracking, followed->feed.keyspace, change->key, &hash);
    /* The key may be freed with its last registration. */
    struct list *at = key != NULL ? key->registrations.next : NULL;
    while (at != NULL) {
        struct list *next = at->next != &key->registrations ? at->next : NULL;
        note_change(LIST_ITEM(at, struct registration, key_link), followed, change);
        at = next;
    }
}

void tracked_keys_forget(struct tracker *tracker)
{
    const struct list *end = &tracker->registrations;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        struct registration *registration = LIST_ITEM(at, struct registration, tracker_link);
        registration->cached = 0;
        registration->changed = VERSION_UNKNOWN;
        drop_if_unused(registration);
    }
}
