/* Writes HTTP answers: the head, and a body that is usually one line of JSON. */
#ifndef Q_FRONT_HTTP_ANSWER_H
#define Q_FRONT_HTTP_ANSWER_H

#include "front/http/json_build.h"
#include "front/http/session.h"

#define HTTP_EVENT_STREAM "text/event-stream"

/* Each of these answers the current request. Call exactly one of them, once. */
void http_answer(struct http_session *http, int status, struct bytes body);
/* Answers 200 with a raw value. */
void http_answer_value(struct http_session *http, struct bytes value);
/* Takes ownership of `json`. */
void http_answer_json(struct http_session *http, int status, json_t *json);
/* Answers with {error, message, detail}: `error` is a stable code from docs/reference/errors.md,
 * `message` is a sentence, and `detail` is the thing concerned. An EventSource client never
 * reconnects after a status other than 200, so instead of a 503 or 504 it gets a 200 with a retry
 * delay. */
void http_answer_error(struct http_session *http,
                       int status,
                       const char *error,
                       const char *message,
                       struct bytes detail);
/* Like http_answer_error, for a request that never reaches the dialect of its port. An older
 * system's port answers in its own form, which has only the message. */
void http_turn_away(struct http_session *http,
                    int status,
                    const char *error,
                    const char *message,
                    struct bytes detail);
/* Answers with the Content-Type `type`, or without one if that is NULL. */
void http_answer_as(struct http_session *http, int status, const char *type, struct bytes body);
/* 405; `allow` lists the methods that are possible: "GET, HEAD". */
void http_answer_method(struct http_session *http, const char *allow);

/* Streams a body of unknown length. http_stream_begin answers 200 in place of the functions above;
 * then call http_stream_add any number of times, and finally http_stream_end. A client can detect a
 * truncated stream, except in HTTP/1.0. A HEAD request gets no body. */
void http_stream_begin(struct http_session *http, const char *type);
void http_stream_add(struct http_session *http, struct bytes piece);
void http_stream_end(struct http_session *http);

/* Makes a JSON string for a name or message: control characters and invalid UTF-8 become '?', and
 * at most 1,024 bytes are kept. For stored data use json_text_of. */
json_t *http_json_of_bytes(struct bytes bytes);
/* Makes a JSON array of the members' node numbers, which the caller owns. */
json_t *http_json_of_members(const struct cluster_members *members);
/* Appends the document as one line. Takes ownership of `json`. */
void http_print_json(struct buf *out, json_t *json);

#endif
