/* The geo commands that name members: GEOADD, GEOPOS, GEOHASH and GEODIST. */
#include "db/types/geo/geo.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/parse.h"
#include "db/text/double.h"

#include <math.h>
#include <stdio.h>

bool parse_geo_point(const struct bytes *words, struct geo_point *out_point, struct buf *error)
{
    struct geo_point point = {0};
    if (!parse_double(words[0], &point.longitude, error) ||
        !parse_double(words[1], &point.latitude, error)) {
        return false;
    }
    if (fabs(point.longitude) > GEO_LONGITUDE_MAX || fabs(point.latitude) > GEO_LATITUDE_MAX) {
        reply_error(error, "ERR", "invalid longitude,latitude pair %f,%f", point.longitude,
                    point.latitude);
        return false;
    }
    *out_point = point;
    return true;
}

bool parse_geo_unit(struct bytes word, double *out_meters, struct buf *error)
{
    static const struct {
        const char *name;
        double meters;
    } units[] = {{"M", 1}, {"KM", 1000}, {"FT", 0.3048}, {"MI", 1609.34}};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (bytes_equal_word(word, units[i].name)) {
            *out_meters = units[i].meters;
            return true;
        }
    }
    return parse_refuse(error, "unsupported unit provided. please use M, KM, FT, MI");
}

bool geo_locate(struct zset *zset, struct bytes member, struct geo_point *out_point)
{
    double score = 0;
    if (!zset_score(zset, member, &score)) {
        return false;
    }
    *out_point = geohash_point(score);
    return true;
}

/* Replies with 17 decimals, without trailing zeros. */
static void reply_degrees(struct buf *reply, double degrees)
{
    char text[DOUBLE_TEXT_MAX];
    size_t size = (size_t)snprintf(text, sizeof text, "%.17f", degrees);
    while (text[size - 1] == '0') {
        size--;
    }
    size -= text[size - 1] == '.';
    reply_write(reply, (struct reply_item){.kind = REPLY_DOUBLE, .bytes = bytes_of(text, size)});
}

void reply_geo_point(struct buf *reply, struct geo_point point)
{
    reply_array(reply, 2);
    reply_degrees(reply, point.longitude);
    reply_degrees(reply, point.latitude);
}

void reply_geo_distance(struct buf *reply, double distance)
{
    char text[DOUBLE_TEXT_MAX];
    reply_bulk(reply, bytes_of(text, (size_t)snprintf(text, sizeof text, "%.4f", distance)));
}

/* ---- commands ---- */

/* Writes the arguments of the equivalent ZADD to `out_args`, and the text of its scores to
 * `scores`, which has room for each. Returns the number of arguments, or 0 after an error reply. */
static size_t translate_add(const struct request *request,
                            struct bytes *out_args,
                            uint8_t (*scores)[20],
                            struct buf *error)
{
    size_t count = 1;
    bool has_nx = false;
    bool has_xx = false;
    for (; count < request->arg_count; count++) {
        const bool is_nx = bytes_equal_word(request->args[count], "NX");
        const bool is_xx = bytes_equal_word(request->args[count], "XX");
        if (!is_nx && !is_xx && !bytes_equal_word(request->args[count], "CH")) {
            break;
        }
        has_nx |= is_nx;
        has_xx |= is_xx;
    }
    if ((request->arg_count - count) % 3 != 0 || (has_nx && has_xx)) {
        return parse_syntax_error(error);
    }
    memcpy(out_args, request->args, count * sizeof *out_args);
    for (size_t at = count; at < request->arg_count; at += 3, scores++) {
        struct geo_point point;
        if (!parse_geo_point(&request->args[at], &point, error)) {
            return 0;
        }
        out_args[count++] =
            bytes_of(*scores, bytes_from_int64((int64_t)geohash_score(point), *scores));
        out_args[count++] = request->args[at + 2];
    }
    return count;
}

int geo_add(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct bytes *args = heap_alloc_raw(request->arg_count * sizeof *args);
    uint8_t(*scores)[20] = heap_alloc_raw(request->arg_count / 3 * sizeof *scores);
    const struct request add = {.args = args,
                                .arg_count = translate_add(request, args, scores, reply)};
    const int err = add.arg_count > 0 ? zset_zadd(machine, &add, reply) : Q_OK;
    heap_free(scores);
    heap_free(args);
    return err;
}

/* Replies with the position of each member, or with its geohash. */
int geo_positions(struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool as_hashes = request->op == command_rows[CMD_GEOHASH].op;
    struct zset zset;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    reply_array(reply, request->arg_count - 1);
    for (size_t i = 1; i < request->arg_count; i++) {
        struct geo_point point;
        char text[GEOHASH_TEXT_SIZE];
        if (!geo_locate(&zset, request->args[i], &point)) {
            (as_hashes ? reply_nil : reply_nil_array)(reply);
        } else if (as_hashes) {
            geohash_text(point, text);
            reply_bulk(reply, bytes_of(text, sizeof text));
        } else {
            reply_geo_point(reply, point);
        }
    }
    return zset_close(&zset);
}

int geo_member_distance(struct machine *machine, const struct request *request, struct buf *reply)
{
    double unit = 1;
    if ((request->arg_count > 4 && !parse_syntax_error(reply)) ||
        (request->arg_count == 4 && !parse_geo_unit(request->args[3], &unit, reply))) {
        return Q_OK;
    }
    struct zset zset;
    struct geo_point from;
    struct geo_point to;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    if (geo_locate(&zset, request->args[1], &from) && geo_locate(&zset, request->args[2], &to)) {
        reply_geo_distance(reply, geo_distance(from, to) / unit);
    } else {
        reply_nil(reply);
    }
    return zset_close(&zset);
}
