#include "base/check.h"
#include "wire/http.h"

struct status_text {
    int status;
    const char *text;
};

static const struct status_text status_texts[] = {
    {200, "OK"},
    {201, "Created"},
    {204, "No Content"},
    {304, "Not Modified"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {411, "Length Required"},
    {412, "Precondition Failed"},
    {413, "Content Too Large"},
    {415, "Unsupported Media Type"},
    {421, "Misdirected Request"},
    {422, "Unprocessable Content"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
    {505, "HTTP Version Not Supported"},
    {507, "Insufficient Storage"},
};

const char *http_status_text(int status)
{
    for (size_t i = 0; i < sizeof status_texts / sizeof status_texts[0]; i++) {
        if (status_texts[i].status == status) {
            return status_texts[i].text;
        }
    }
    return "Unknown";
}

static void write_text(struct writer *w, const char *text)
{
    write_bytes(w, bytes_of_text(text));
}

static void write_number(struct writer *w, uint64_t value)
{
    uint8_t digits[20];
    write_bytes(w, bytes_of(digits, bytes_from_int64((int64_t)value, digits)));
}

void http_print_head(struct writer *w, const struct http_head *head)
{
    Q_CHECK(head->status >= 100 && head->status <= 599);
    write_text(w, "HTTP/1.1 ");
    write_number(w, (uint64_t)head->status);
    write_text(w, " ");
    write_text(w, http_status_text(head->status));
    if (head->content_type != NULL) {
        write_text(w, "\r\nContent-Type: ");
        write_text(w, head->content_type);
    }
    /* A 204 or 304 response has no body, so it gets no length or encoding header (RFC 9110,
     * 8.6). */
    const bool has_body = head->status != 204 && head->status != 304;
    if (has_body && head->framing == HTTP_FRAMING_CHUNKED) {
        write_text(w, "\r\nTransfer-Encoding: chunked");
    } else if (has_body && head->framing == HTTP_FRAMING_LENGTH) {
        write_text(w, "\r\nContent-Length: ");
        write_number(w, head->content_length);
    }
    /* Responses describe current state, so they must not be cached, and browsers must not sniff
     * them as HTML. */
    write_text(w, "\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\nConnection: ");
    write_text(w, head->close ? "close" : "keep-alive");
    if (head->date != NULL && head->date[0] != '\0') {
        write_text(w, "\r\nDate: ");
        write_text(w, head->date);
    }
    if (head->allow != NULL) {
        write_text(w, "\r\nAllow: ");
        write_text(w, head->allow);
    }
    write_text(w, "\r\n");
    write_bytes(w, head->more);
    write_text(w, "\r\n");
}
