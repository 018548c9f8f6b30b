#include "db/pubsub/notification_channel.h"

static const char PREFIX[] = "__key";
static const char KEYSPACE_PREFIX[] = "__keyspace@";

bool is_notification_channel(struct bytes name)
{
    return bytes_starts_with(name, PREFIX);
}

/* The size of what stands before the first wildcard. */
static size_t literal_size(struct bytes name, bool is_pattern)
{
    size_t size = 0;
    while (size < name.size && (!is_pattern || memchr("*?[\\", name.data[size], 4) == NULL)) {
        size++;
    }
    return size;
}

int64_t notification_database(struct bytes name, bool is_pattern)
{
    const size_t literal = literal_size(name, is_pattern);
    const size_t compared = literal < sizeof PREFIX - 1 ? literal : sizeof PREFIX - 1;
    if (compared > 0 && memcmp(name.data, PREFIX, compared) != 0) {
        return NOTIFICATION_DATABASE_NONE;
    }
    const uint8_t *at = literal > 0 ? memchr(name.data, '@', literal) : NULL;
    const size_t left = at != NULL ? literal - (size_t)(at - name.data) - 1 : 0;
    size_t digits = 0;
    while (digits < left && at[1 + digits] >= '0' && at[1 + digits] <= '9') {
        digits++;
    }
    if (digits == left) {
        return literal < name.size ? NOTIFICATION_DATABASE_ANY : NOTIFICATION_DATABASE_NONE;
    }
    int64_t number = 0;
    return bytes_to_int64(bytes_of(at + 1, digits), &number) ? number : NOTIFICATION_DATABASE_NONE;
}

bool notification_key(struct bytes name, struct bytes *out_key)
{
    if (!bytes_starts_with(name, KEYSPACE_PREFIX)) {
        return false;
    }
    size_t at = sizeof KEYSPACE_PREFIX - 1;
    while (at < name.size && name.data[at] >= '0' && name.data[at] <= '9') {
        at++;
    }
    if (!bytes_starts_with(bytes_of(name.data + at, name.size - at), "__:")) {
        return false;
    }
    *out_key = bytes_of(name.data + at + 3, name.size - at - 3);
    return true;
}

struct bytes notification_key_prefix(struct bytes name, bool is_pattern)
{
    const size_t literal = literal_size(name, is_pattern);
    const uint8_t *colon =
        bytes_starts_with(name, KEYSPACE_PREFIX) ? memchr(name.data, ':', literal) : NULL;
    return colon != NULL ? bytes_of(colon + 1, literal - (size_t)(colon + 1 - name.data))
                         : (struct bytes){0};
}
