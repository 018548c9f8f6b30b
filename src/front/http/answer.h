/* Answers of the HTTP pages: a head, and a body of JSON in one line. */
#ifndef Q_FRONT_HTTP_ANSWER_H
#define Q_FRONT_HTTP_ANSWER_H

#include "front/http/session.h"

#include <jansson.h>

#define HTTP_EVENT_STREAM "text/event-stream"

/* Each of these answers the request that is being served; call one, once. */
void http_answer(struct http_session *http, int status, struct bytes body);
/* 200, with a value as it is. */
void http_answer_value(struct http_session *http, struct bytes value);
/* Takes over `json`. */
void http_answer_json(struct http_session *http, int status, json_t *json);
/* {error, message, detail}: `error` is a stable word of docs/reference/errors.md, `message` a
 * sentence, `detail` what it is about. An EventSource gives up for good on any status but 200, so
 * in place of a 503 or 504 it is told when to come again. */
void http_answer_error(struct http_session *http,
                       int status,
                       const char *error,
                       const char *message,
                       struct bytes detail);
/* Of a dialect: what `type` says, or nothing at all when it is NULL. */
void http_answer_as(struct http_session *http, int status, const char *type, struct bytes body);
/* 405; `allow` lists the methods that are possible: "GET, HEAD". */
void http_answer_method(struct http_session *http, const char *allow);

/* A body of unknown length: http_stream_begin answers 200 in place of the above, http_stream_add
 * any number of times, http_stream_end at last. A client that hears no end knows that something is
 * missing, but in HTTP/1.0. Nothing of a body goes to whoever asked with HEAD. */
void http_stream_begin(struct http_session *http, const char *type);
void http_stream_add(struct http_session *http, struct bytes piece);
void http_stream_end(struct http_session *http);

/* For names and messages: control characters and bytes that are not UTF-8 become '?', and at most
 * 1,024 bytes are kept. Stored data takes json_text_of. */
json_t *http_json_of_bytes(struct bytes bytes);
/* A number; 64 bits, of which JSON's other readers may keep 53. The caller owns the result. */
json_t *http_json_of_count(uint64_t value);
/* Appends the document in one line. Takes over `json`. */
void http_print_json(struct buf *out, json_t *json);

#endif
