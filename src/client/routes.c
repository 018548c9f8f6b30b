#include "client/routes.h"

#include "base/err.h"
#include "client/reply.h"

#include <stdio.h>

void routes_init(struct routes *routes)
{
    memset(routes, 0, sizeof *routes);
    memset(routes->leaders, 0xff, sizeof routes->leaders);
}

/* Returns a free entry: a new one at the end, or that of a node which has left. PLACE_NONE if there
 * is none. */
static uint16_t free_place(struct routes *routes)
{
    if (routes->count < PLACES_MAX) {
        return (uint16_t)routes->count++;
    }
    for (size_t i = 0; i < PLACES_MAX; i++) {
        const struct place *place = &routes->places[i];
        if (!place->is_seed && !place->is_member && place->connections[ROUTE_DIRECT] == NULL &&
            place->connections[ROUTE_PLAIN] == NULL) {
            return (uint16_t)i;
        }
    }
    return PLACE_NONE;
}

static bool is_host(struct bytes host)
{
    for (size_t i = 0; i < host.size; i++) {
        if (host.data[i] <= ' ' || host.data[i] >= 0x7f || host.data[i] == ',') {
            return false;
        }
    }
    return host.size > 0 && host.size <= ADDRESS_SIZE - sizeof "[]:65535";
}

/* Returns the index of the place with that address, adding it if needed. Returns PLACE_NONE if the
 * address is invalid or the table is full. */
static uint16_t routes_place(struct routes *routes, struct bytes host, int64_t port)
{
    char address[ADDRESS_SIZE];
    if (!is_host(host) || port < 1 || port > UINT16_MAX) {
        return PLACE_NONE;
    }
    const bool needs_brackets = host.data[0] != '[' && memchr(host.data, ':', host.size) != NULL;
    (void)snprintf(address, sizeof address, needs_brackets ? "[%.*s]:%d" : "%.*s:%d",
                   (int)host.size, (const char *)host.data, (int)port);
    for (size_t i = 0; i < routes->count; i++) {
        if (strcmp(routes->places[i].address, address) == 0) {
            return (uint16_t)i;
        }
    }
    const uint16_t place = free_place(routes);
    if (place != PLACE_NONE) {
        routes->places[place] = (struct place){0};
        memcpy(routes->places[place].address, address, sizeof address);
    }
    return place;
}

/* Like routes_place, for an address of the form HOST:PORT. */
static uint16_t place_of(struct routes *routes, struct bytes address)
{
    const uint8_t *colon = address.size > 0 ? memrchr(address.data, ':', address.size) : NULL;
    int64_t port = 0;
    if (colon == NULL) {
        return PLACE_NONE;
    }
    const size_t size = (size_t)(colon - address.data);
    return bytes_to_int64(bytes_of(colon + 1, address.size - size - 1), &port)
               ? routes_place(routes, bytes_of(address.data, size), port)
               : PLACE_NONE;
}

int routes_seed(struct routes *routes, const char *addresses)
{
    const char *at = addresses;
    for (size_t i = 0; *at != '\0'; i++) {
        const size_t size = strcspn(at, ",");
        if (i == SEEDS_MAX) {
            return Q_ETOOBIG;
        }
        const uint16_t place = place_of(routes, bytes_of(at, size));
        if (place == PLACE_NONE) {
            return Q_EINVAL;
        }
        routes->places[place].is_seed = true;
        at += size;
        if (*at == ',' && *++at == '\0') {
            return Q_EINVAL;
        }
    }
    return routes->count > 0 ? Q_OK : Q_EINVAL;
}

/* ---- updates from servers ---- */

/* Returns whether an element of CLUSTER SLOTS has the form [first slot, last slot, [leader's host,
 * port, ...], ...]. */
static bool is_run(const struct quorate_reply *run)
{
    const struct quorate_reply *leader = quorate_reply_at(run, 2);
    const int64_t first = quorate_reply_integer(quorate_reply_at(run, 0));
    const int64_t last = quorate_reply_integer(quorate_reply_at(run, 1));
    return quorate_reply_type(quorate_reply_at(run, 0)) == QUORATE_INTEGER &&
           quorate_reply_type(quorate_reply_at(run, 1)) == QUORATE_INTEGER && first >= 0 &&
           first <= last && last < SLOT_COUNT &&
           quorate_reply_type(quorate_reply_at(leader, 0)) == QUORATE_BYTES &&
           quorate_reply_type(quorate_reply_at(leader, 1)) == QUORATE_INTEGER;
}

static uint16_t learn_place(struct routes *routes, const struct quorate_reply *node)
{
    const uint16_t place = routes_place(routes, reply_text(quorate_reply_at(node, 0)),
                                        quorate_reply_integer(quorate_reply_at(node, 1)));
    if (place != PLACE_NONE) {
        routes->places[place].is_member = true;
    }
    return place;
}

bool routes_learn(struct routes *routes, const struct quorate_reply *slots)
{
    const size_t count = quorate_reply_count(slots);
    if (quorate_reply_type(slots) != QUORATE_ARRAY || count > SLOT_COUNT) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!is_run(quorate_reply_at(slots, i))) {
            return false;
        }
    }
    for (size_t i = 0; i < routes->count; i++) {
        routes->places[i].is_member = false;
    }
    memset(routes->leaders, 0xff, sizeof routes->leaders);
    memset(routes->lanes, 0, sizeof routes->lanes);
    routes->run_count = count;
    for (size_t i = 0; i < count; i++) {
        const struct quorate_reply *run = quorate_reply_at(slots, i);
        const uint16_t leader = learn_place(routes, quorate_reply_at(run, 2));
        uint32_t lane = leader;
        for (size_t j = 3; j < quorate_reply_count(run); j++) {
            /* Record the other replicas, too, as fallbacks for when the leader dies. */
            lane = lane * 31 + learn_place(routes, quorate_reply_at(run, j));
        }
        const size_t last = (size_t)quorate_reply_integer(quorate_reply_at(run, 1));
        size_t slot = (size_t)quorate_reply_integer(quorate_reply_at(run, 0));
        for (; slot <= last; slot++) {
            routes->leaders[slot] = leader;
            routes->runs[slot] = (uint16_t)i;
            routes->lanes[slot] = (uint16_t)(lane % LANE_COUNT);
        }
    }
    return true;
}

bool routes_moved(struct routes *routes, struct bytes error)
{
    static const char prefix[] = "MOVED ";
    const size_t start = sizeof prefix - 1;
    if (error.size <= start || memcmp(error.data, prefix, start) != 0) {
        return false;
    }
    const uint8_t *space = memchr(error.data + start, ' ', error.size - start);
    int64_t slot = 0;
    if (space == NULL) {
        return false;
    }
    const size_t end = (size_t)(space - error.data);
    if (!bytes_to_int64(bytes_of(error.data + start, end - start), &slot) || slot < 0 ||
        slot >= SLOT_COUNT) {
        return false;
    }
    const uint16_t place = place_of(routes, bytes_of(space + 1, error.size - end - 1));
    if (place == PLACE_NONE) {
        return false;
    }
    routes->places[place].is_member = true;
    routes->leaders[slot] = place;
    return true;
}

uint16_t routes_slot(struct bytes key)
{
    return slot_crc16(slot_hashed_part(key)) % SLOT_COUNT;
}
