/* The query parameters and request headers of the native interface, and the check that a request
 * has only those which its route honours.
 *
 * DESIGN
 *
 * Each route declares a set of inputs (routes.h). A name that is known here, in any letter case, is
 * refused unless the route declares it and it is spelled exactly as the handler looks it up. So no
 * handler can silently ignore a TTL or a condition. An unknown parameter may be meant as one, so
 * only GET and HEAD accept it. They report it in the response header Quorate-Ignored, as every
 * method does for an unknown header, which a proxy may have added.
 */
#ifndef Q_FRONT_HTTP_INPUTS_H
#define Q_FRONT_HTTP_INPUTS_H

#include "front/http/session.h"

/* X(constant, is a header, name, component in the OpenAPI file). A name with several meanings has a
 * row for each. No route accepts the rows without a component, so those names are always refused.
 * The CUT_ rows belong to backup snapshots. */
#define HTTP_INPUT_ROWS(X)                                                                         \
    X(LEVEL, false, "level", "level")                                                              \
    X(MAXSTALE, false, "maxstale", "maxstale")                                                     \
    X(WAIT, false, "wait", "wait")                                                                 \
    X(INSPECT, false, "inspect", "inspect")                                                        \
    X(TTL, false, "ttl", "ttl")                                                                    \
    X(INCREMENT, false, "increment", "increment")                                                  \
    X(PREFIX, false, "prefix", "prefix")                                                           \
    X(AFTER, false, "after", "after")                                                              \
    X(CURSOR, false, "cursor", "cursor")                                                           \
    X(LIMIT, false, "limit", "limit")                                                              \
    X(VALUES, false, "values", "values")                                                           \
    X(SNAPSHOT, false, "snapshot", "snapshot")                                                     \
    X(READY_LEVEL, false, "level", "ready-level")                                                  \
    X(CHANGES_FROM, false, "from", "changes-from")                                                 \
    X(CHANGES_WAIT, false, "wait", "changes-wait")                                                 \
    X(CHANGES_LIMIT, false, "limit", "changes-limit")                                              \
    X(FORCE, false, "force", "force")                                                              \
    X(LOCATE_KEY, false, "for", "locate-for")                                                      \
    X(COMMANDS_ALLOW, false, "allow", "commands-allow")                                            \
    X(COMMANDS_OBSERVE, false, "observe", "commands-observe")                                      \
    X(CUT_PAGE, false, "page", "cut-page")                                                         \
    X(CUT_FROM, false, "from", "cut-from")                                                         \
    X(CUT_TO, false, "to", "cut-to")                                                               \
    X(CUT_ALIVE, false, "alive", "cut-alive")                                                      \
    X(CUT_FORMAT, false, "record_format", "cut-format")                                            \
    X(PAUSE_FACTOR, false, "factor", "pause-factor")                                               \
    X(TOKEN, true, "Quorate-Token", "Quorate-Token")                                               \
    X(ID, true, "Idempotency-Key", "Idempotency-Key")                                              \
    X(IF_MATCH, true, "If-Match", "If-Match")                                                      \
    X(IF_NONE_MATCH, true, "If-None-Match", "If-None-Match")                                       \
    X(LAST_EVENT_ID, true, "Last-Event-ID", "Last-Event-ID")                                       \
    X(ENCODING, true, "Content-Encoding", "Content-Encoding")                                      \
    X(RANGE, true, "Content-Range", "Content-Range")                                               \
    X(METHOD_OVERRIDE, true, "X-HTTP-Method-Override", NULL)                                       \
    X(TOLD_LEVEL, true, "Quorate-Level", NULL)                                                     \
    X(TOLD_VERSION, true, "Quorate-Version", NULL)                                                 \
    X(BATCH_ATOMIC, false, "atomic", NULL)                                                         \
    X(BATCH_BY, false, "by", NULL)                                                                 \
    X(BATCH_IF_MATCH, false, "if_match", NULL)                                                     \
    X(BATCH_IF_NONE_MATCH, false, "if_none_match", NULL)

enum http_input_id {
#define X(constant, is_header, name, component) HTTP_INPUT_##constant,
    HTTP_INPUT_ROWS(X)
#undef X
        HTTP_INPUT_COUNT
};

/* A set of inputs is the bitwise OR of these. */
#define HTTP_TAKES(constant) (UINT64_C(1) << HTTP_INPUT_##constant)

_Static_assert(HTTP_INPUT_COUNT <= 64, "a set of inputs is one word");

struct http_input {
    bool is_header;
    struct bytes name;
    const char *component;
};

/* The result is statically allocated. */
const struct http_input *http_input(enum http_input_id id);

/* Compares the names of parameters, headers or hosts, in any letter case. */
bool http_names_equal(struct bytes a, struct bytes b);

/* Checks the request against the inputs that its route declares. Returns false after answering with
 * an error. */
bool http_inputs_admit(struct http_session *http, uint64_t declared);

#endif
