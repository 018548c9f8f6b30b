#include "cli/import/etcd_dump.h"

#include "base/err.h"
#include "base/os/binary_text.h"

#include <jansson.h>
#include <stdlib.h>

/* jansson flags to read one value and leave what follows in the stream. Revisions may need more
 * than 63 bits. */
#define ONE_VALUE   (JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL)
#define NO_KEY_LIST "this JSON is not a list of etcd keys"

struct reader {
    struct etcd_dump *dump;
    FILE *in;
    struct buf key;
    struct buf value;
    int result; /* The visitor's result, if that ended the reading. */
    /* Why the input is not a dump, if more is known than that it is malformed. */
    const char *fault;
    /* The previous document's revision, and how many keys it left for later documents. */
    double revision;
    double keys_left;
    bool has_gap;
};

/* One answer of etcd. */
struct document {
    bool has_header;
    bool has_keys;
    bool has_more;
    /* An error text if unexpected members suggest another kind of output, or NULL. */
    const char *foreign;
    double revision;
    double count; /* Keys in the requested range, also beyond the limit; 0 = not stated. */
};

bool etcd_base64(struct bytes text, struct buf *out)
{
    size_t size = 0;
    const bool is_good = base64_decode(text, buf_reserve(out, text.size / 4 * 3 + 1), &size);
    buf_added(out, is_good ? size : 0);
    return is_good;
}

/* Returns the next character that is not white space, or EOF. */
static int next_char(FILE *in)
{
    int c = getc(in);
    while (c == ' ' || c == '\n' || c == '\t' || c == '\r') {
        c = getc(in);
    }
    return c;
}

/* Consumes the next character, and returns whether it is `wanted`. */
static bool take_char(FILE *in, int wanted)
{
    return next_char(in) == wanted;
}

/* Returns the next JSON value, which the caller owns, or NULL if it is malformed. jansson would
 * consume the character after a number or a word, so these are extracted first. */
static json_t *take_value(FILE *in)
{
    char text[64];
    size_t size = 0;
    int c = next_char(in);
    if (c == '{' || c == '[' || c == '"') {
        (void)ungetc(c, in);
        return json_loadf(in, ONE_VALUE, NULL);
    }
    while (c != EOF && c != ',' && c != '}' && c != ']' && size < sizeof text) {
        text[size++] = (char)c;
        c = next_char(in);
    }
    (void)ungetc(c, in);
    return c != EOF ? json_loadb(text, size, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL, NULL)
                    : NULL;
}

/* etcd's gRPC gateway writes 64-bit numbers as strings. */
static double number_of(const json_t *value)
{
    return json_is_string(value) ? strtod(json_string_value(value), NULL)
                                 : json_number_value(value);
}

static struct bytes text_of(const json_t *object, const char *name)
{
    const json_t *text = json_object_get(object, name);
    return bytes_of(json_string_value(text), json_string_length(text));
}

/* Handles one element of "kvs". */
static bool take_key(struct reader *reader, const json_t *kv)
{
    struct etcd_dump *dump = reader->dump;
    buf_clear(&reader->key);
    buf_clear(&reader->value);
    if (!json_is_string(json_object_get(kv, "key")) ||
        !etcd_base64(text_of(kv, "key"), &reader->key) ||
        !etcd_base64(text_of(kv, "value"), &reader->value)) {
        return false;
    }
    dump->keys++;
    dump->values += buf_size(&reader->value) > 0 ? 1 : 0;
    const bool is_leased = number_of(json_object_get(kv, "lease")) != 0;
    dump->leased += is_leased ? 1 : 0;
    if (is_leased && dump->skips_leased) {
        return true;
    }
    reader->result = dump->visit(dump->context, buf_bytes(&reader->key), buf_bytes(&reader->value));
    return reader->result == Q_OK;
}

static bool take_keys(struct reader *reader)
{
    if (!take_char(reader->in, '[')) {
        return false;
    }
    int c = next_char(reader->in);
    while (c == '{' || c == ',') {
        if (c == '{') {
            (void)ungetc(c, reader->in);
            json_t *kv = json_loadf(reader->in, ONE_VALUE, NULL);
            const bool is_taken = kv != NULL && take_key(reader, kv);
            json_decref(kv);
            if (!is_taken) {
                return false;
            }
        }
        c = next_char(reader->in);
    }
    return c == ']';
}

/* Reads a member's value; the colon is already consumed. */
static bool take_member(struct reader *reader, const char *name, struct document *document)
{
    if (strcmp(name, "kvs") == 0) {
        document->has_keys = true;
        return take_keys(reader);
    }
    json_t *value = take_value(reader->in);
    if (strcmp(name, "header") == 0) {
        document->has_header = true;
        document->revision = number_of(json_object_get(value, "revision"));
    } else if (strcmp(name, "more") == 0) {
        document->has_more = json_is_true(value);
    } else if (strcmp(name, "count") == 0) {
        document->count = number_of(value);
    } else if (strcmp(name, "members") == 0) {
        document->foreign = "this is a list of etcd members, not of keys,";
    } else if (strcmp(name, "error") == 0 || strcmp(name, "message") == 0) {
        document->foreign = "this is an error message, not a list of keys,";
    } else if (document->foreign == NULL) {
        document->foreign = NO_KEY_LIST;
    }
    const bool is_sound = value != NULL;
    json_decref(value);
    return is_sound;
}

/* Returns false if the document is not the answer to a range request. */
static bool end_document(struct reader *reader, const struct document *document, uint64_t keys)
{
    if (!document->has_keys && (document->foreign != NULL || !document->has_header)) {
        reader->fault = document->foreign != NULL ? document->foreign : NO_KEY_LIST;
        return false;
    }
    /* Gaps are detected only within one revision, because keys may have been deleted between
     * two. */
    const bool is_same_revision = document->revision > 0 && document->revision == reader->revision;
    reader->has_gap = reader->has_gap || (is_same_revision && document->count < reader->keys_left);
    reader->revision = document->revision;
    reader->keys_left = document->count - (double)keys;
    reader->dump->has_more = document->has_more || reader->keys_left > 0 || reader->has_gap;
    return true;
}

/* Reads a document whose opening brace is already consumed. */
static bool take_document(struct reader *reader)
{
    struct document document = {0};
    const uint64_t keys_before = reader->dump->keys;
    int c = next_char(reader->in);
    while (c == '"' || c == ',') {
        if (c == '"') {
            (void)ungetc(c, reader->in);
            json_t *name = json_loadf(reader->in, ONE_VALUE, NULL);
            const bool is_taken = name != NULL && take_char(reader->in, ':') &&
                                  take_member(reader, json_string_value(name), &document);
            json_decref(name);
            if (!is_taken) {
                return false;
            }
        }
        c = next_char(reader->in);
    }
    return c == '}' && end_document(reader, &document, reader->dump->keys - keys_before);
}

/* Returns the first character after a UTF-8 byte order mark and white space. */
static int first_char(struct reader *reader)
{
    const int c = next_char(reader->in);
    if (c == 0xef && take_char(reader->in, 0xbb) && take_char(reader->in, 0xbf)) {
        return next_char(reader->in);
    }
    return c;
}

int etcd_dump_read(struct etcd_dump *dump, FILE *in, char *error, size_t error_size)
{
    struct reader reader = {.dump = dump, .in = in, .result = Q_OK};
    bool is_good = true;
    size_t documents = 0;
    int c = first_char(&reader);
    dump->keys = 0;
    dump->values = 0;
    dump->leased = 0;
    dump->has_more = false;
    while (is_good && c != EOF) {
        is_good = c == '{' && take_document(&reader);
        documents++;
        c = is_good ? next_char(in) : EOF;
    }
    buf_deinit(&reader.key);
    buf_deinit(&reader.value);
    if (reader.result != Q_OK) {
        return reader.result;
    }
    if (ferror(in) != 0 || !is_good || documents == 0) {
        const char *fault =
            documents == 0 ? "there is nothing" : "this is not etcd's JSON, or it is truncated";
        (void)snprintf(error, error_size,
                       "%s at byte %lld: make it with `etcdctl get \"\" --prefix -w json`",
                       reader.fault != NULL ? reader.fault : fault, (long long)ftello(in));
        return Q_EPROTO;
    }
    return Q_OK;
}
