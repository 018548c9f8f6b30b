#include "front/acl/known_passwords.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "front/acl/directory.h"
#include "front/peer_hash.h"

/* Twice what all users can have, because entries may arrive before their users. */
#define ENTRIES_MAX ((size_t)2 * CLUSTER_USERS_MAX * USER_PASSWORDS_MAX)
#define HASH_SIZE   sizeof(struct password_hash)
#define KEY_ID_SIZE 8

struct known_password {
    struct password_hash hash;
    struct password_hash fingerprint;
    uint64_t version; /* The users of this version have the hash, as far as the sender knew. */
    bool is_untold;   /* To be broadcast. */
    bool is_doubtful; /* Received in an open cluster. */
    bool is_used;     /* Scratch of drop_unused. */
};

/* ---- the entries ---- */

static size_t place_of(const struct known_passwords *known, const struct password_hash *hash)
{
    return LOWER_BOUND(i, known->count, memcmp(&known->entries[i].hash, hash, HASH_SIZE) < 0);
}

static struct known_password *find_entry(const struct known_passwords *known,
                                         const struct password_hash *hash)
{
    const size_t place = place_of(known, hash);
    return place < known->count && password_hash_equal(&known->entries[place].hash, hash)
               ? &known->entries[place]
               : NULL;
}

static void insert_entry(struct known_passwords *known, struct known_password entry)
{
    if (known->count < ENTRIES_MAX) {
        ARRAY_RESERVE(known->entries, known->count, known->capacity, 16);
        Q_CHECK(known->entries != NULL);
        ARRAY_INSERT(known->entries, known->count, place_of(known, &entry.hash), entry);
        known->has_news = true;
    }
}

static bool is_open(const struct known_passwords *known)
{
    static const uint8_t zeros[KNOWN_PASSWORDS_KEY_SIZE] = {0};
    return known->has_key && memcmp(known->key, zeros, sizeof zeros) == 0;
}

static void drop_unused(struct directory *directory)
{
    struct known_passwords *known = &directory->known;
    for (size_t i = 0; i < directory->user_count; i++) {
        const struct cluster_user *user = &directory->users[i]->record;
        for (size_t j = 0; j < user->password_count; j++) {
            struct known_password *entry = find_entry(known, &user->passwords[j]);
            if (entry != NULL) {
                entry->is_used = true;
            }
        }
    }
    size_t count = 0;
    for (size_t i = 0; i < known->count; i++) {
        struct known_password entry = known->entries[i];
        const bool is_wanted = entry.is_used || entry.version > directory->version;
        entry.is_used = false;
        if ((is_wanted || !directory->has_map) && (!entry.is_doubtful || is_open(known))) {
            known->entries[count++] = entry;
        }
    }
    known->count = count;
    known->version = directory->version;
}

/* ---- messages ---- */

/* Applies or removes the mask, which is different for each hash. */
static struct password_hash mask(const struct directory *directory,
                                 const struct password_hash *hash,
                                 struct password_hash fingerprint)
{
    uint8_t input[KNOWN_PASSWORDS_KEY_SIZE + HASH_SIZE];
    memcpy(input, directory->known.key, KNOWN_PASSWORDS_KEY_SIZE);
    memcpy(input + KNOWN_PASSWORDS_KEY_SIZE, hash, HASH_SIZE);
    const struct password_hash pad = directory->hasher.fingerprint(
        directory->hasher.context,
        &(struct password_job){.password = bytes_of(input, sizeof input)});
    for (size_t i = 0; i < HASH_SIZE; i++) {
        fingerprint.bytes[i] ^= pad.bytes[i];
    }
    return fingerprint;
}

/* Its first bytes tell whether two nodes have the same key. */
static struct password_hash key_id(const struct directory *directory)
{
    static const struct password_hash zeros = {{0}};
    return mask(directory, &zeros, zeros);
}

static uint64_t checksum(const struct known_passwords *known)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < known->count; i++) {
        struct reader r = reader_of(bytes_of(&known->entries[i].hash, HASH_SIZE));
        sum += read_u64(&r);
    }
    return sum;
}

static void append_header(const struct directory *directory, struct buf *out)
{
    const struct password_hash id = key_id(directory);
    buf_append_uint(out, KNOWN_PASSWORDS_TAG, 1);
    buf_append(out, bytes_of(id.bytes, KEY_ID_SIZE));
    buf_append_uint(out, checksum(&directory->known), 8);
}

static void append_entry(const struct directory *directory,
                         const struct known_password *entry,
                         struct buf *out)
{
    const struct password_hash masked = mask(directory, &entry->hash, entry->fingerprint);
    buf_append_uint(out, entry->version, 8);
    buf_append(out, bytes_of(&entry->hash, HASH_SIZE));
    buf_append(out, bytes_of(&masked, HASH_SIZE));
}

/* Adds the message's entries. Returns true if it has none, and another checksum than this node. */
static bool take_message(struct directory *directory, struct bytes message)
{
    struct known_passwords *known = &directory->known;
    const struct password_hash own_id = key_id(directory);
    struct reader r = reader_of(message);
    (void)read_u8(&r);
    const struct bytes id = read_bytes(&r, KEY_ID_SIZE);
    const uint64_t sum = read_u64(&r);
    if (r.failed || !known->has_key || !bytes_equal(id, bytes_of(own_id.bytes, KEY_ID_SIZE)) ||
        reader_left(&r) % (8 + 2 * HASH_SIZE) != 0) {
        return false;
    }
    const bool is_question = reader_left(&r) == 0;
    while (reader_left(&r) > 0) {
        struct known_password entry = {.version = read_u64(&r), .is_doubtful = is_open(known)};
        memcpy(&entry.hash, read_bytes(&r, HASH_SIZE).data, HASH_SIZE);
        memcpy(&entry.fingerprint, read_bytes(&r, HASH_SIZE).data, HASH_SIZE);
        if (find_entry(known, &entry.hash) == NULL) {
            entry.fingerprint = mask(directory, &entry.hash, entry.fingerprint);
            insert_entry(known, entry);
        }
    }
    return is_question && sum != checksum(known);
}

static void on_answered(struct broadcast *question, struct bytes answer)
{
    (void)take_message(LIST_ITEM(question, struct directory, known.question), answer);
}

static void on_done(struct broadcast *question)
{
    LIST_ITEM(question, struct known_passwords, question)->is_asking = false;
}

/* A broadcast that is under way is still delivered, but its answers are lost. So one that replaces
 * it is followed by a question. */
static void send_message(struct directory *directory, struct buf *message)
{
    struct known_passwords *known = &directory->known;
    known_passwords_stop(directory);
    known->question =
        (struct broadcast){.answered = on_answered, .done = on_done, .is_advisory = true};
    known->is_asking = true;
    links_broadcast(directory->front->node->links, &known->question, buf_bytes(message));
}

static void tell_news(struct directory *directory)
{
    struct known_passwords *known = &directory->known;
    struct buf message = {0};
    for (size_t i = 0; i < known->count; i++) {
        if (known->entries[i].is_untold && buf_size(&message) == 0) {
            append_header(directory, &message);
        }
        if (known->entries[i].is_untold) {
            append_entry(directory, &known->entries[i], &message);
            known->entries[i].is_untold = false;
        }
    }
    if (buf_size(&message) > 0) {
        known->peers_hash = known->is_asking ? 0 : known->peers_hash;
        send_message(directory, &message);
        known_passwords_stop(directory); /* Nobody answers it. */
    }
    buf_deinit(&message);
}

static void ask_new_peers(struct directory *directory)
{
    const uint64_t peers_hash = front_hash_peers(directory->front);
    if (peers_hash != directory->known.peers_hash) {
        directory->known.peers_hash = peers_hash;
        struct buf message = {0};
        append_header(directory, &message);
        send_message(directory, &message);
        buf_deinit(&message);
    }
}

/* The peers may have been given a new key before or after this node, so it both tells and asks. */
static void follow_key(struct known_passwords *known, const uint8_t *key)
{
    if (key == NULL ? !known->has_key
                    : known->has_key && memcmp(key, known->key, sizeof known->key) == 0) {
        return;
    }
    known->has_key = key != NULL;
    if (key != NULL) {
        memcpy(known->key, key, sizeof known->key);
    }
    for (size_t i = 0; i < known->count; i++) {
        known->entries[i].is_untold = true;
    }
    known->has_news = true;
    known->peers_hash = 0;
}

/* ---- interface ---- */

void known_passwords_deinit(struct known_passwords *known)
{
    heap_free(known->entries);
}

bool known_passwords_find(const struct known_passwords *known,
                          const struct cluster_user *user,
                          const struct password_hash *fingerprint,
                          struct password_hash *out_hash)
{
    for (size_t i = 0; i < user->password_count; i++) {
        const struct known_password *entry = find_entry(known, &user->passwords[i]);
        if (entry != NULL && password_hash_equal(&entry->fingerprint, fingerprint)) {
            *out_hash = entry->hash;
            return true;
        }
    }
    return false;
}

void known_passwords_add(struct directory *directory,
                         const struct password_hash *hash,
                         const struct password_hash *fingerprint)
{
    struct known_passwords *known = &directory->known;
    const struct known_password *old = find_entry(known, hash);
    if (old != NULL && password_hash_equal(&old->fingerprint, fingerprint)) {
        return;
    }
    if (old != NULL) {
        ARRAY_REMOVE(known->entries, known->count, place_of(known, hash), 1);
    }
    insert_entry(known, (struct known_password){.hash = *hash,
                                                .fingerprint = *fingerprint,
                                                .version = directory->version,
                                                .is_untold = true});
}

void known_passwords_turn(struct directory *directory, const uint8_t *key)
{
    struct known_passwords *known = &directory->known;
    const bool may_share = directory->front->checks_access && directory->has_map &&
                           !directory->has_token &&
                           node_has_version(directory->front->node->ctx, CLUSTER_VERSION_8);
    follow_key(known, may_share ? key : NULL);
    if (known->has_news || known->version != directory->version) {
        known->has_news = false;
        drop_unused(directory);
        login_use_known_passwords(directory);
        if (known->has_key) {
            tell_news(directory);
        }
    }
    const uint64_t now_ms = known->has_key ? directory_now_ms(directory) : known->checked_at_ms;
    if (known->has_key && (now_ms != known->checked_at_ms || known->peers_hash == 0)) {
        known->checked_at_ms = now_ms;
        ask_new_peers(directory);
    }
}

void known_passwords_receive(struct directory *directory, struct bytes message, struct buf *answer)
{
    if (directory != NULL && take_message(directory, message)) {
        append_header(directory, answer);
        for (size_t i = 0; i < directory->known.count; i++) {
            append_entry(directory, &directory->known.entries[i], answer);
        }
    }
}

void known_passwords_stop(struct directory *directory)
{
    if (directory != NULL && directory->known.is_asking) {
        links_broadcast_cancel(directory->front->node->links, &directory->known.question);
        directory->known.is_asking = false;
    }
}
