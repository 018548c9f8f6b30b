/* Parses the arguments of GEOSEARCH, GEORADIUS and their variants. */
#ifndef Q_DB_TYPES_GEO_QUERY_H
#define Q_DB_TYPES_GEO_QUERY_H

#include "base/os/buf.h"
#include "db/request.h"
#include "db/types/geo/geohash.h"

enum geo_syntax { GEO_RADIUS, GEO_RADIUS_BY_MEMBER, GEO_SEARCH };

enum geo_option {
    GEO_WITH_DISTANCE = 1 << 0,
    GEO_WITH_HASH = 1 << 1,
    GEO_WITH_POINT = 1 << 2,
    GEO_ANY = 1 << 3,
    GEO_ASCENDING = 1 << 4,
    GEO_DESCENDING = 1 << 5,
    GEO_STORES_DISTANCE = 1 << 6
};

#define GEO_WITH_ANYTHING (GEO_WITH_DISTANCE | GEO_WITH_HASH | GEO_WITH_POINT)

/* Borrows from the request. */
struct geo_query {
    struct bytes source;
    const struct bytes *destination; /* NULL = the members are the reply. */
    const struct bytes *member;      /* The member at the center; NULL = `shape` has the center. */
    struct geo_shape shape;
    struct buf vertices; /* Owned: the struct geo_point of a polygon. */
    double unit;         /* The unit of distances, in meters. */
    uint64_t count;      /* UINT64_MAX = all. */
    unsigned options;
};

/* The request's operation tells whether it may store. False after appending an error reply.
 * Otherwise the caller frees `vertices`. */
bool parse_geo_query(const struct request *request,
                     enum geo_syntax syntax,
                     struct geo_query *out_query,
                     struct buf *error);

#endif
