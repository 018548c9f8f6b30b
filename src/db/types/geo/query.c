#include "db/types/geo/query.h"

#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/geo/geo.h"

struct parser {
    const struct request *request;
    struct geo_query *query;
    struct buf *error;
    size_t at;
    enum geo_syntax syntax;
    bool has_point;
    bool has_shape;
};

/* Consumes the next word if it is `name` and is followed by `operand_count` operands. */
static bool take_word(struct parser *parser, const char *name, size_t operand_count)
{
    const bool is_there = parser->at + operand_count < parser->request->arg_count &&
                          bytes_equal_word(parser->request->args[parser->at], name);
    parser->at += is_there;
    return is_there;
}

static const struct bytes *take_operands(struct parser *parser, size_t count)
{
    parser->at += count;
    return &parser->request->args[parser->at - count];
}

static bool take_point(struct parser *parser)
{
    parser->has_point = true;
    return parse_geo_point(take_operands(parser, 2), &parser->query->shape.center, parser->error);
}

/* A radius, or a width and a height; and then their unit. */
static bool take_shape(struct parser *parser, bool is_box)
{
    struct geo_query *query = parser->query;
    double width = 0;
    if (!double_read(*take_operands(parser, 1), &width)) {
        return parse_refuse(parser->error, is_box ? "need numeric width" : "need numeric radius");
    }
    double height = width;
    if (is_box && !double_read(*take_operands(parser, 1), &height)) {
        return parse_refuse(parser->error, "need numeric height");
    }
    if (width < 0 || height < 0) {
        return parse_refuse(parser->error, is_box ? "height or width cannot be negative"
                                                  : "radius cannot be negative");
    }
    if (!parse_geo_unit(*take_operands(parser, 1), &query->unit, parser->error)) {
        return false;
    }
    parser->has_shape = true;
    query->shape.is_box = is_box;
    query->shape.half_width = width * query->unit / (is_box ? 2 : 1);
    query->shape.half_height = height * query->unit / (is_box ? 2 : 1);
    return true;
}

static bool take_polygon(struct parser *parser)
{
    struct geo_query *query = parser->query;
    int64_t count = 0;
    if (!bytes_to_int64(*take_operands(parser, 1), &count)) {
        return parse_refuse(parser->error, "invalid number of vertices");
    }
    if (count < 3 || (uint64_t)count > (parser->request->arg_count - parser->at) / 2) {
        return parse_refuse(parser->error, "GEOSEARCH BYPOLYGON must have at least 3 vertices");
    }
    buf_clear(&query->vertices);
    for (int64_t i = 0; i < count; i++) {
        struct geo_point vertex;
        if (!parse_geo_point(take_operands(parser, 2), &vertex, parser->error)) {
            return false;
        }
        buf_append(&query->vertices, bytes_of(&vertex, sizeof vertex));
    }
    parser->has_point = true;
    parser->has_shape = true;
    query->shape = geo_polygon((const void *)query->vertices.data, (size_t)count);
    query->unit = 1;
    return true;
}

static bool take_count(struct parser *parser)
{
    int64_t count = 0;
    if (!parse_integer(*take_operands(parser, 1), &count, parser->error)) {
        return false;
    }
    parser->query->count = (uint64_t)count;
    return count > 0 || parse_refuse(parser->error, "COUNT must be > 0");
}

static bool take_search_option(struct parser *parser)
{
    struct geo_query *query = parser->query;
    if (query->destination != NULL && take_word(parser, "STOREDIST", 0)) {
        query->options |= GEO_STORES_DISTANCE;
        return true;
    }
    /* A polygon is both the center and the shape. */
    const bool is_polygon = query->shape.vertex_count > 0;
    const bool has_either = parser->has_point || parser->has_shape || query->member != NULL;
    if ((is_polygon || !has_either) && take_word(parser, "BYPOLYGON", 2)) {
        return take_polygon(parser);
    }
    if (is_polygon) {
        return parse_syntax_error(parser->error);
    }
    if (!parser->has_point && take_word(parser, "FROMMEMBER", 1)) {
        query->member = take_operands(parser, 1);
        return true;
    }
    if (query->member == NULL && take_word(parser, "FROMLONLAT", 2)) {
        return take_point(parser);
    }
    if (!query->shape.is_box && take_word(parser, "BYRADIUS", 2)) {
        return take_shape(parser, false);
    }
    if ((!parser->has_shape || query->shape.is_box) && take_word(parser, "BYBOX", 3)) {
        return take_shape(parser, true);
    }
    return parse_syntax_error(parser->error);
}

static bool take_radius_option(struct parser *parser)
{
    const bool stores_distance = take_word(parser, "STOREDIST", 1);
    if (!op_writes(parser->request->op) || (!stores_distance && !take_word(parser, "STORE", 1))) {
        return parse_syntax_error(parser->error);
    }
    parser->query->destination = take_operands(parser, 1);
    parser->query->options &= ~(unsigned)GEO_STORES_DISTANCE;
    parser->query->options |= stores_distance ? GEO_STORES_DISTANCE : 0;
    return true;
}

static bool take_option(struct parser *parser)
{
    static const struct {
        const char *name;
        unsigned sets;
        unsigned clears;
    } flags[] = {{"WITHDIST", GEO_WITH_DISTANCE, 0},     {"WITHHASH", GEO_WITH_HASH, 0},
                 {"WITHCOORD", GEO_WITH_POINT, 0},       {"ANY", GEO_ANY, 0},
                 {"ASC", GEO_ASCENDING, GEO_DESCENDING}, {"DESC", GEO_DESCENDING, GEO_ASCENDING}};
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (take_word(parser, flags[i].name, 0)) {
            parser->query->options = (parser->query->options & ~flags[i].clears) | flags[i].sets;
            return true;
        }
    }
    if (take_word(parser, "COUNT", 1)) {
        return take_count(parser);
    }
    return parser->syntax == GEO_SEARCH ? take_search_option(parser) : take_radius_option(parser);
}

/* The arguments before the options. */
static bool take_fixed(struct parser *parser)
{
    struct geo_query *query = parser->query;
    if (parser->syntax == GEO_SEARCH && op_writes(parser->request->op)) {
        query->destination = take_operands(parser, 1);
    }
    query->source = *take_operands(parser, 1);
    if (parser->syntax == GEO_RADIUS_BY_MEMBER) {
        query->member = take_operands(parser, 1);
    }
    return parser->syntax == GEO_SEARCH ||
           ((query->member != NULL || take_point(parser)) && take_shape(parser, false));
}

static bool check_options(const struct parser *parser)
{
    const struct geo_query *query = parser->query;
    const char *name = op_infos[parser->request->op].name;
    if (query->destination != NULL && (query->options & GEO_WITH_ANYTHING) != 0) {
        reply_error(parser->error, "ERR",
                    "%s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                    parser->syntax == GEO_SEARCH ? name : "STORE option in GEORADIUS");
        return false;
    }
    const bool has_center = parser->has_point || query->member != NULL;
    if (!has_center || !parser->has_shape) {
        reply_error(parser->error, "ERR", "exactly one of %s can be specified for %s",
                    has_center ? "BYRADIUS and BYBOX" : "FROMMEMBER or FROMLONLAT", name);
        return false;
    }
    return (query->options & GEO_ANY) == 0 || query->count != UINT64_MAX ||
           parse_refuse(parser->error, "the ANY argument requires COUNT argument");
}

bool parse_geo_query(const struct request *request,
                     enum geo_syntax syntax,
                     struct geo_query *out_query,
                     struct buf *error)
{
    struct geo_query query = {.count = UINT64_MAX};
    struct parser parser = {.request = request, .query = &query, .error = error, .syntax = syntax};
    bool is_good = take_fixed(&parser);
    while (is_good && parser.at < request->arg_count) {
        is_good = take_option(&parser);
    }
    if (!is_good || !check_options(&parser)) {
        buf_deinit(&query.vertices);
        return false;
    }
    /* COUNT alone asks for the nearest ones. */
    if (query.count != UINT64_MAX && (query.options & (GEO_ANY | GEO_DESCENDING)) == 0) {
        query.options |= GEO_ASCENDING;
    }
    *out_query = query;
    return true;
}
