/* Builds the jansson trees of HTTP answers. The caller owns what a function returns, and an object
 * or array takes ownership of the value that it is given. */
#ifndef Q_FRONT_HTTP_JSON_BUILD_H
#define Q_FRONT_HTTP_JSON_BUILD_H

#include "base/ids.h"

#include <jansson.h>
#include <stdbool.h>

/* Some JSON readers keep only 53 of the 64 bits. */
static inline json_t *http_json_of_count(uint64_t value)
{
    return json_integer((json_int_t)value);
}

/* Returns the number, or JSON null if it is not known. */
static inline json_t *http_json_of_known(uint64_t value, bool is_known)
{
    return is_known ? http_json_of_count(value) : json_null();
}

/* Returns the node's number, or JSON null for NODE_NONE. */
static inline json_t *http_json_of_node(node_id node)
{
    return http_json_of_known(node, node != NODE_NONE);
}

/* Leaves the member out if `value` is NULL, as json_string returns for invalid UTF-8. */
static inline void http_json_set(json_t *object, const char *name, json_t *value)
{
    (void)json_object_set_new(object, name, value);
}

static inline void http_json_set_count(json_t *object, const char *name, uint64_t value)
{
    http_json_set(object, name, http_json_of_count(value));
}

static inline void http_json_append(json_t *array, json_t *value)
{
    (void)json_array_append_new(array, value);
}

#endif
