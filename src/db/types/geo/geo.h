/* The arguments and replies that the geo commands share. Parsers return false after appending an
 * error reply. */
#ifndef Q_DB_TYPES_GEO_GEO_H
#define Q_DB_TYPES_GEO_GEO_H

#include "db/types/geo/geohash.h"
#include "db/types/zset/zset.h"

/* Parses two words: the longitude and the latitude. */
bool parse_geo_point(const struct bytes *words, struct geo_point *out_point, struct buf *error);
bool parse_geo_unit(struct bytes word, double *out_meters, struct buf *error);
/* Returns false if `member` is not in the set. */
bool geo_locate(struct zset *zset, struct bytes member, struct geo_point *out_point);

void reply_geo_point(struct buf *reply, struct geo_point point);
void reply_geo_distance(struct buf *reply, double distance);

#endif
