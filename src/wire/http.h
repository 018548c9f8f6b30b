/* Parses HTTP/1.1 requests and prints response heads, refusing any request that is ambiguous.
 *
 * llhttp (the parser of Node.js) checks the grammar in its strict mode. In addition, this module
 * refuses whatever a proxy and a server could interpret differently (request smuggling):
 * Content-Length with Transfer-Encoding, two of either, any coding but exactly `chunked`, folded
 * lines, bare CR or LF, NUL, a space before the colon, two Host headers or none in HTTP/1.1,
 * chunked in HTTP/1.0, and chunk extensions and trailers (clients do not need them, and they can
 * hide requests).
 *
 * The head (request line and headers) is scanned byte by byte as it arrives, and given to llhttp
 * once, when it is complete. A body with a Content-Length is a slice of the buffer. A chunked body
 * is joined in place, so it ends up as one slice too. Only offsets are kept between calls, so the
 * caller may move or grow its buffer.
 *
 * Nothing is allocated. The slices of a request borrow from the caller's buffer, whose bytes the
 * parser may rewrite (percent-decoding, joining chunks).
 */
#ifndef Q_WIRE_HTTP_H
#define Q_WIRE_HTTP_H

#include "base/bytes.h"
#include "base/cursor.h"

#include <llhttp.h>

/* These limits are small, because the head is read before the client is authenticated. */
#define HTTP_HEAD_SIZE_MAX ((size_t)8 * 1024)
#define HTTP_HEADERS_MAX   100
/* A chunked body may take twice the body size limit on the wire, plus this many bytes. */
#define HTTP_CHUNK_SLACK ((size_t)8 * 1024)

enum http_method {
    HTTP_METHOD_OTHER, /* A valid HTTP method that Quorate does not use. */
    HTTP_METHOD_GET,
    HTTP_METHOD_HEAD,
    HTTP_METHOD_PUT,
    HTTP_METHOD_POST,
    HTTP_METHOD_PATCH,
    HTTP_METHOD_DELETE
};

struct http_header {
    struct bytes name;  /* As sent; compare case-insensitively. */
    struct bytes value; /* Without blanks around it. */
};

struct http_request {
    enum http_method method;
    struct bytes path;  /* From its first '/', percent-decoded; may hold any byte, NUL too. */
    struct bytes query; /* After the '?', as sent; empty when there is none. */
    struct bytes host;  /* Empty only in HTTP/1.0. */
    struct bytes body;
    bool keep_alive; /* The client wants another request on this connection. */
    /* The request has no body, but the client may still wait for "100 Continue" before it reads the
     * response. */
    bool expects_continue;
    uint8_t minor; /* HTTP/1.minor: 0 or 1. */
    struct http_header headers[HTTP_HEADERS_MAX];
    size_t header_count;
};

struct http_span {
    uint16_t offset; /* From the start of the request; a head is smaller than 64 KiB. */
    uint16_t size;
};

enum http_stage { HTTP_STAGE_HEAD, HTTP_STAGE_FIXED, HTTP_STAGE_CHUNKED };

/* Set up by http_parser_init. One per connection. */
struct http_parser {
    /* Output after an error: the response to send before closing. */
    int status;
    const char *error;
    /* Output after Q_EAGAIN: the client waits for "100 Continue" before it sends the body. The
     * caller clears this when it sends that. */
    bool expects_continue;

    /* Private. */
    size_t body_max;
    enum http_stage stage;
    size_t scanned;    /* Bytes whose line ends are checked. */
    size_t line_start; /* Offset of the line being scanned. */
    bool has_line;     /* The request line was seen (empty lines before it are skipped). */
    size_t head_size;
    size_t body_size;    /* FIXED: announced; CHUNKED: joined so far. */
    size_t raw;          /* CHUNKED: bytes given to llhttp, head included. */
    const uint8_t *base; /* Valid during a call: where the request begins. */
    uint8_t *body;       /* Valid during a call: where the joined body begins. */
    bool head_done;
    bool message_done;
    bool chunked;
    bool keep_alive;
    llhttp_t llhttp;
    struct http_span target;
    size_t header_count;
    struct http_span names[HTTP_HEADERS_MAX];
    struct http_span values[HTTP_HEADERS_MAX];
    char error_text[96]; /* Holds `error` when it is not a constant string. */
};

/* Bodies larger than body_max are refused with 413; a Content-Length is checked before the body
 * arrives. */
void http_parser_init(struct http_parser *parser, size_t body_max);

/* Parses one whole request at the front of `data`. Until this returns Q_OK or an error, each call
 * must pass the previous call's bytes again (as the parser left them), and may pass more. Returns:
 * - Q_OK: *out_request is filled. Drop *out_consumed bytes when done with it.
 * - Q_EAGAIN: more bytes are needed.
 * - Q_EPROTO, Q_ETOOBIG: respond with parser->status and parser->error, then close the
 * connection. */
int http_parse(struct http_parser *parser,
               uint8_t *data,
               size_t size,
               struct http_request *out_request,
               size_t *out_consumed);

/* After Q_EAGAIN, returns the body's Content-Length, or the bytes of a chunked body received so
 * far. Returns 0 while the head is incomplete. */
size_t http_parser_body_size(const struct http_parser *parser);
/* Like http_header_find, for the request whose body is still arriving. Valid only until the caller
 * moves its buffer. */
bool http_parser_header(const struct http_parser *parser,
                        const char *upper_name,
                        struct bytes *out_value);

/* The value of the first header called `upper_name` (upper case). False when there is none. */
bool http_header_find(const struct http_request *request,
                      const char *upper_name,
                      struct bytes *out_value);

/* The value of `name` in a query string, as sent (not percent-decoded). False when it is not there.
 */
bool http_query_find(struct bytes query, const char *name, struct bytes *out_value);

/* Decodes %41 to 'A' and leaves all else, as in a path. `out` has room for text.size bytes. False
 * when an escape is malformed. */
bool http_path_decode(struct bytes text, uint8_t *out, size_t *out_size);

/* Decodes a value of a query string or of a form: '+' is a blank, and %41 is 'A'. `out` has room
 * for text.size bytes. False when an escape is malformed. */
bool http_form_decode(struct bytes text, uint8_t *out, size_t *out_size);

/* How the client knows where the body ends. */
enum http_framing {
    HTTP_FRAMING_LENGTH,
    HTTP_FRAMING_CHUNKED,
    HTTP_FRAMING_CLOSE /* By closing: for HTTP/1.0, when the length is not yet known. */
};

struct http_head {
    int status;
    enum http_framing framing;
    const char *content_type; /* NULL = an answer without a body. */
    size_t content_length;
    bool close;        /* Announce that the connection closes after this response. */
    const char *allow; /* The Allow header of a 405, or NULL. */
    const char *date;  /* The Date header; NULL or empty to omit it. */
    struct bytes more; /* Further headers, each a whole line: "Name: value\r\n". */
};

/* http_print_head prints a response head, including its final empty line: at most this many bytes
 * plus `more`. */
#define HTTP_HEAD_PRINTED_MAX 512
void http_print_head(struct writer *w, const struct http_head *head);

/* Reason phrase of the statuses we send; "Unknown" for others. */
const char *http_status_text(int status);

#endif
