#include "core/cluster/user.h"

#include "base/array.h"
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/map.h"

enum { FLAG_ENABLED = 1, FLAG_ANY_PASSWORD = 2, FLAG_PREHASHED = 4 };

_Static_assert(USER_NAME_SIZE == CLUSTER_NAME_SIZE_MAX, "a valid name fits");

/* A user name follows the rules for keyspace names, but may also contain '@', '+' and ':'. */
bool cluster_user_name_is_valid(struct bytes name)
{
    uint8_t plain[USER_NAME_SIZE];
    if (name.size == 0 || name.size >= sizeof plain) {
        return false;
    }
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = name.data[i];
        plain[i] = c == '@' || c == '+' || c == ':' ? '_' : c;
    }
    struct cluster_name unused;
    return cluster_name_set(&unused, bytes_of(plain, name.size)) == Q_OK;
}

static bool texts_equal(const char *a, const char *b)
{
    return bytes_equal(bytes_of_text(a), bytes_of_text(b));
}

bool cluster_user_equal(const struct cluster_user *a, const struct cluster_user *b)
{
    return texts_equal(a->name, b->name) && a->is_enabled == b->is_enabled &&
           a->takes_any_password == b->takes_any_password && a->level == b->level &&
           memcmp(&a->salt, &b->salt, sizeof a->salt) == 0 &&
           a->password_count == b->password_count &&
           memcmp(a->passwords, b->passwords, a->password_count * sizeof a->passwords[0]) == 0 &&
           texts_equal(a->keys, b->keys) && texts_equal(a->commands, b->commands);
}

static void write_text(struct writer *w, const char *text)
{
    const struct bytes bytes = bytes_of_text(text);
    write_u16(w, (uint16_t)bytes.size);
    write_bytes(w, bytes);
}

static void read_into(struct reader *r, void *out, size_t size)
{
    const struct bytes bytes = read_bytes(r, size);
    if (!r->failed && size > 0) {
        memcpy(out, bytes.data, size);
    }
}

/* `out` must be zeroed. */
static void read_text(struct reader *r, char *out, size_t room)
{
    const size_t size = read_u16(r);
    r->failed = r->failed || size >= room;
    read_into(r, out, size);
    r->failed = r->failed || bytes_of_text(out).size != size;
}

void cluster_user_write(struct writer *w, const struct cluster_user *user)
{
    cluster_user_write_name(w, user);
    write_u8(w, (uint8_t)((user->is_enabled ? FLAG_ENABLED : 0) |
                          (user->takes_any_password ? FLAG_ANY_PASSWORD : 0) |
                          (user->salt.is_prehashed != 0 ? FLAG_PREHASHED : 0)));
    write_u8(w, (uint8_t)user->level);
    write_u32(w, user->salt.iterations);
    write_bytes(w, bytes_of(user->salt.bytes, sizeof user->salt.bytes));
    write_u8(w, user->password_count);
    write_bytes(w, bytes_of(user->passwords, user->password_count * sizeof user->passwords[0]));
    write_text(w, user->keys);
    write_text(w, user->commands);
}

void cluster_user_read(struct reader *r, struct cluster_user *out_user)
{
    cluster_user_read_name(r, out_user);
    const uint8_t flags = read_u8(r);
    const uint8_t level = read_u8(r);
    const uint32_t iterations = read_u32(r);
    read_into(r, out_user->salt.bytes, sizeof out_user->salt.bytes);
    const uint8_t count = read_u8(r);
    if (flags > (FLAG_ENABLED | FLAG_ANY_PASSWORD | FLAG_PREHASHED) || level > CLUSTER_LEVEL_ALL ||
        iterations == 0 || iterations > INT32_MAX || count > USER_PASSWORDS_MAX) {
        r->failed = true;
        return;
    }
    out_user->is_enabled = (flags & FLAG_ENABLED) != 0;
    out_user->takes_any_password = (flags & FLAG_ANY_PASSWORD) != 0;
    out_user->level = (enum cluster_level)level;
    out_user->salt.iterations = iterations;
    out_user->salt.is_prehashed = (flags & FLAG_PREHASHED) != 0;
    out_user->password_count = count;
    read_into(r, out_user->passwords, count * sizeof out_user->passwords[0]);
    read_text(r, out_user->keys, sizeof out_user->keys);
    read_text(r, out_user->commands, sizeof out_user->commands);
}

void cluster_user_write_name(struct writer *w, const struct cluster_user *user)
{
    write_text(w, user->name);
}

void cluster_user_read_name(struct reader *r, struct cluster_user *out_user)
{
    memset(out_user, 0, sizeof *out_user);
    read_text(r, out_user->name, sizeof out_user->name);
    r->failed = r->failed || !cluster_user_name_is_valid(bytes_of_text(out_user->name));
}

/* ---- the users of a map ---- */

static size_t start_of(const struct cluster_map *map, size_t index)
{
    return index > 0 ? map->users.ends[index - 1] : 0;
}

struct bytes cluster_map_user_records(const struct cluster_map *map, size_t first, size_t end)
{
    Q_CHECK(first <= end && end <= map->user_count);
    const size_t start = start_of(map, first);
    return bytes_of(map->users.records + start, start_of(map, end) - start);
}

struct bytes cluster_map_user_name(const struct cluster_map *map, size_t index)
{
    struct reader r = reader_of(cluster_map_user_records(map, index, index + 1));
    const size_t size = read_u16(&r);
    return read_bytes(&r, size);
}

void cluster_map_user(const struct cluster_map *map, size_t index, struct cluster_user *out_user)
{
    struct reader r = reader_of(cluster_map_user_records(map, index, index + 1));
    cluster_user_read(&r, out_user);
    Q_CHECK(reader_is_done(&r));
}

bool cluster_map_find_user(const struct cluster_map *map, const char *name, size_t *out_index)
{
    const struct bytes wanted = bytes_of_text(name);
    const size_t index =
        LOWER_BOUND(i, map->user_count, bytes_compare(cluster_map_user_name(map, i), wanted) < 0);
    *out_index = index;
    return index < map->user_count && bytes_equal(cluster_map_user_name(map, index), wanted);
}

bool cluster_map_splice_users(struct cluster_map *map,
                              size_t first,
                              size_t end,
                              struct bytes record)
{
    struct cluster_users *users = &map->users;
    const struct bytes later = cluster_map_user_records(map, end, map->user_count);
    const size_t later_count = map->user_count - end;
    const size_t old_offset = start_of(map, end);
    const size_t new_offset = start_of(map, first) + record.size;
    const size_t new_end = first + (record.size > 0 ? 1 : 0);
    if (new_end + later_count > CLUSTER_USERS_MAX ||
        new_offset + later.size > CLUSTER_USERS_SIZE_MAX) {
        return false;
    }
    memmove(users->records + new_offset, later.data, later.size);
    memmove(users->ends + new_end, users->ends + end, later_count * sizeof users->ends[0]);
    map->user_count = new_end + later_count;
    for (size_t i = new_end; i < map->user_count; i++) {
        users->ends[i] = (uint32_t)(users->ends[i] - old_offset + new_offset);
    }
    if (record.size > 0) {
        memcpy(users->records + start_of(map, first), record.data, record.size);
        users->ends[first] = (uint32_t)new_offset;
    }
    return true;
}
