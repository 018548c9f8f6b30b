#include "db/script/source.h"

#include "db/parse.h"
#include "db/reply.h"

#include <sha1.h>

#define QUOTED_MAX 128
#define PART_SIZE  16
#define SPACE      " \t\r"

struct script_sha script_sha_of(struct bytes text)
{
    char digits[SHA1_DIGEST_STRING_LENGTH];
    (void)SHA1Data(text.data, text.size, digits); /* Returns `digits`. */
    struct script_sha sha;
    memcpy(sha.digits, digits, sizeof sha.digits);
    return sha;
}

static inline void read_digits(const uint8_t *text,
                               size_t from,
                               struct script_sha *sha,
                               uint8_t invalid[PART_SIZE])
{
    uint8_t digits[PART_SIZE];
    memcpy(digits, text + from, PART_SIZE);
    for (size_t i = 0; i < PART_SIZE; i++) {
        const uint8_t lower = digits[i] | 0x20;
        invalid[i] |= ((uint8_t)(digits[i] - '0') > 9) & ((uint8_t)(lower - 'a') > 5);
        digits[i] = lower;
    }
    memcpy(sha->digits + from, digits, PART_SIZE);
}

bool script_sha_read(struct bytes text, struct script_sha *out_sha)
{
    if (text.size != SCRIPT_SHA_SIZE) {
        return false;
    }
    /* Three overlapping parts without branches, so that the compiler vectorises each. */
    uint8_t invalid[PART_SIZE] = {0};
    struct script_sha sha;
    read_digits(text.data, 0, &sha, invalid);
    read_digits(text.data, PART_SIZE, &sha, invalid);
    read_digits(text.data, SCRIPT_SHA_SIZE - PART_SIZE, &sha, invalid);
    if (memcmp(invalid, (uint8_t[PART_SIZE]){0}, PART_SIZE) != 0) {
        return false;
    }
    *out_sha = sha;
    return true;
}

/* No separator comes after the comma in ASCII. */
static bool is_separator(uint8_t byte, const char *separators)
{
    return byte <= ',' && strchr(separators, byte) != NULL;
}

/* Takes the next nonempty word off `text`. Returns an empty word at the end. */
static struct bytes take_word(struct bytes *text, const char *separators)
{
    size_t start = 0;
    while (start < text->size && is_separator(text->data[start], separators)) {
        start++;
    }
    size_t end = start;
    while (end < text->size && !is_separator(text->data[end], separators)) {
        end++;
    }
    const struct bytes word = bytes_of(text->data + start, end - start);
    *text = bytes_of(text->data + end, text->size - end);
    return word;
}

static bool refuse_word(struct buf *error, const char *what, struct bytes word)
{
    reply_error(error, "ERR", "%s: %.*s", what,
                (int)(word.size < QUOTED_MAX ? word.size : QUOTED_MAX), (const char *)word.data);
    return false;
}

/* Only no-writes and allow-oom have an effect. The other flags lift restrictions that Quorate does
 * not have, or depend on Redis's modes. */
static bool read_flags(struct bytes flags, struct script_source *source, struct buf *error)
{
    for (struct bytes flag = take_word(&flags, ","); flag.size > 0; flag = take_word(&flags, ",")) {
        if (bytes_equal(flag, bytes_of_text("no-writes"))) {
            source->is_read_only = true;
        } else if (bytes_equal(flag, bytes_of_text("allow-oom"))) {
            source->allows_oom = true;
        } else if (!bytes_equal(flag, bytes_of_text("allow-stale")) &&
                   !bytes_equal(flag, bytes_of_text("no-cluster")) &&
                   !bytes_equal(flag, bytes_of_text("allow-cross-slot-keys"))) {
            return refuse_word(error, "Unexpected flag in script shebang", flag);
        }
    }
    return true;
}

static bool read_shebang(struct bytes line, struct script_source *source, struct buf *error)
{
    static const char FLAGS[] = "flags=";
    const size_t prefix = sizeof FLAGS - 1;
    const struct bytes engine = take_word(&line, SPACE);
    if (!bytes_equal(engine, bytes_of_text("#!lua"))) {
        return refuse_word(error, "Unexpected engine in script shebang", engine);
    }
    for (struct bytes word = take_word(&line, SPACE); word.size > 0;
         word = take_word(&line, SPACE)) {
        if (word.size < prefix || memcmp(word.data, FLAGS, prefix) != 0) {
            return refuse_word(error, "Unknown lua shebang option", word);
        }
        if (!read_flags(bytes_of(word.data + prefix, word.size - prefix), source, error)) {
            return false;
        }
    }
    return true;
}

bool script_source_read(struct bytes body, struct script_source *out_source, struct buf *error)
{
    struct script_source source = {.code = body};
    source.has_shebang = body.size >= 2 && memcmp(body.data, "#!", 2) == 0;
    if (source.has_shebang) {
        const uint8_t *end = memchr(body.data, '\n', body.size);
        if (end == NULL) {
            return parse_refuse(error, "Invalid script shebang");
        }
        const size_t size = (size_t)(end - body.data);
        if (!read_shebang(bytes_of(body.data, size), &source, error)) {
            return false;
        }
        source.code = bytes_of(end, body.size - size);
    }
    *out_source = source;
    return true;
}

/* ---- function libraries ---- */

bool script_name_is_valid(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = script_name_lower(name.data[i]);
        if ((c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '_') {
            return false;
        }
    }
    return name.size > 0;
}

int script_names_compare(struct bytes a, struct bytes b)
{
    for (size_t i = 0; i < a.size && i < b.size; i++) {
        const int order = script_name_lower(a.data[i]) - script_name_lower(b.data[i]);
        if (order != 0) {
            return order;
        }
    }
    return (a.size > b.size) - (a.size < b.size);
}

static bool read_library_name(struct bytes line, struct bytes *out_name, struct buf *error)
{
    const size_t prefix = sizeof "name=" - 1;
    struct bytes name = {0};
    for (struct bytes word = take_word(&line, SPACE); word.size > 0;
         word = take_word(&line, SPACE)) {
        if (word.size < prefix || !bytes_equal_word(bytes_of(word.data, prefix), "NAME=")) {
            return refuse_word(error, "Invalid metadata value given", word);
        }
        if (name.data != NULL) {
            return parse_refuse(error,
                                "Invalid metadata value, name argument was given multiple times");
        }
        name = bytes_of(word.data + prefix, word.size - prefix);
    }
    if (name.data == NULL) {
        return parse_refuse(error, "Library name was not given");
    }
    if (name.size > 0 && (name.data[0] == '"' || name.data[0] == '\'')) {
        if (name.size < 2 || name.data[name.size - 1] != name.data[0]) {
            return parse_refuse(error, "Invalid library metadata");
        }
        name = bytes_of(name.data + 1, name.size - 2);
    }
    *out_name = name;
    return script_name_is_valid(name) || parse_refuse(error, SCRIPT_NAME_RULE);
}

bool library_source_read(struct bytes text, struct library_source *out_source, struct buf *error)
{
    if (text.size < 2 || memcmp(text.data, "#!", 2) != 0) {
        return parse_refuse(error, "Missing library metadata");
    }
    const uint8_t *end = memchr(text.data, '\n', text.size);
    if (end == NULL) {
        return parse_refuse(error, "Invalid library metadata");
    }
    struct bytes line = bytes_of(text.data, (size_t)(end - text.data));
    struct library_source source = {.code = bytes_of(end, text.size - line.size)};
    const struct bytes first = take_word(&line, SPACE);
    if (!read_library_name(line, &source.name, error)) {
        return false;
    }
    if (!bytes_equal_word(first, "#!LUA")) {
        reply_error(error, "ERR", "Engine '%.*s' not found",
                    (int)(first.size < QUOTED_MAX ? first.size : QUOTED_MAX) - 2,
                    (const char *)first.data + 2);
        return false;
    }
    *out_source = source;
    return true;
}
