/* Encodes and decodes causal tokens, as bytes and as text. token.h has the layout. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "core/leaderless/token.h"

#define FORMAT 1

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void token_encode(const struct token *token, struct writer *w)
{
    write_u8(w, FORMAT);
    write_u8(w, token->exact_count);
    write_u8(w, token->others_count);
    write_u64(w, token->map_version);
    write_u64(w, token->floor);
    write_u64(w, token->seen);
    for (size_t i = 0; i < token->exact_count; i++) {
        write_u32(w, token->exact[i].shard);
        write_u32(w, token->exact[i].dot.origin);
        write_u64(w, token->exact[i].dot.hlc);
    }
    for (size_t i = 0; i < token->others_count; i++) {
        write_u32(w, token->others[i].origin);
        write_u64(w, token->others[i].hlc);
    }
}

/* Whether the dot's time is in (floor, seen]. Raft groups have their own clocks, so any time above
 * 0 is valid for them. */
static bool is_in_order(const struct token *token, struct dot dot)
{
    return dot.origin == ORIGIN_RAFT ? dot.hlc > 0
                                     : dot.hlc > token->floor && dot.hlc <= token->seen;
}

bool token_is_valid(const struct token *token)
{
    bool is_valid = token->floor <= token->seen;
    uint64_t last = 0;
    for (size_t i = 0; i < token->exact_count; i++) {
        const struct token_exact *entry = &token->exact[i];
        const uint64_t place = (uint64_t)entry->shard << 32 | entry->dot.origin;
        is_valid = is_valid && is_in_order(token, entry->dot) && (i == 0 || place > last);
        last = place;
    }
    for (size_t i = 0; i < token->others_count; i++) {
        is_valid = is_valid && is_in_order(token, token->others[i]) &&
                   (i == 0 || token->others[i].origin > token->others[i - 1].origin);
    }
    return is_valid;
}

void token_decode(struct reader *r, struct token *out_token)
{
    /* Every write decodes several tokens, so the unused entries, which are most of a token, are not
     * cleared. */
    struct token token;
    memset(&token, 0, offsetof(struct token, exact));
    const uint8_t format = read_u8(r);
    token.exact_count = read_u8(r);
    token.others_count = read_u8(r);
    token.map_version = read_u64(r);
    token.floor = read_u64(r);
    token.seen = read_u64(r);
    if (format != FORMAT || token.exact_count > TOKEN_EXACT_MAX ||
        token.others_count > TOKEN_OTHERS_MAX) {
        r->failed = true;
        return;
    }
    for (size_t i = 0; i < token.exact_count; i++) {
        token.exact[i].shard = read_u32(r);
        token.exact[i].dot.origin = read_u32(r);
        token.exact[i].dot.hlc = read_u64(r);
    }
    for (size_t i = 0; i < token.others_count; i++) {
        token.others[i].origin = read_u32(r);
        token.others[i].hlc = read_u64(r);
    }
    r->failed = r->failed || !token_is_valid(&token);
    if (r->failed) {
        return;
    }
    memcpy(out_token, &token, offsetof(struct token, exact));
    for (size_t i = 0; i < token.exact_count; i++) {
        out_token->exact[i] = token.exact[i];
    }
    for (size_t i = 0; i < token.others_count; i++) {
        out_token->others[i] = token.others[i];
    }
}

static bool is_empty(const struct token *token)
{
    return token->map_version == 0 && token->seen == 0 && token->exact_count == 0 &&
           token->others_count == 0;
}

size_t token_print(const struct token *token, uint64_t key, char out[TOKEN_TEXT_MAX])
{
    if (is_empty(token)) {
        return 0;
    }
    uint8_t bytes[TOKEN_SIZE_MAX + 8];
    struct writer w = writer_of(bytes, sizeof bytes);
    token_encode(token, &w);
    write_u64(&w, hash_bytes_seeded(bytes_of(bytes, writer_size(&w)), key));
    Q_CHECK(!w.failed);
    const size_t size = writer_size(&w);
    size_t used = 0;
    uint32_t bits = 0;
    size_t held = 0; /* Bits not yet written, the low ones of `bits`. */
    for (size_t i = 0; i < size; i++) {
        bits = bits << 8 | bytes[i];
        for (held += 8; held >= 6; held -= 6) {
            out[used++] = letters[bits >> (held - 6) & 63];
        }
    }
    if (held > 0) {
        out[used++] = letters[bits << (6 - held) & 63];
    }
    return used;
}

static int value_of(uint8_t letter)
{
    const char *at = memchr(letters, letter, sizeof letters - 1);
    return at == NULL ? -1 : (int)(at - letters);
}

int token_parse(struct bytes text, uint64_t key, struct token *out_token)
{
    if (text.size == 0) {
        *out_token = (struct token){0};
        return Q_OK;
    }
    if (text.size > TOKEN_TEXT_MAX) {
        return Q_EPROTO;
    }
    uint8_t bytes[TOKEN_SIZE_MAX + 8];
    size_t size = 0;
    uint32_t bits = 0;
    size_t held = 0;
    for (size_t i = 0; i < text.size; i++) {
        const int value = value_of(text.data[i]);
        if (value < 0) {
            return Q_EPROTO;
        }
        bits = bits << 6 | (uint32_t)value;
        held += 6;
        if (held >= 8) {
            held -= 8;
            bytes[size++] = (uint8_t)(bits >> held);
        }
    }
    /* Each token has exactly one text: the leftover bits must be fewer than six, and all zero. */
    if (held >= 6 || (bits & ((1U << held) - 1)) != 0 || size < 8) {
        return Q_EPROTO;
    }
    struct reader r = reader_of(bytes_of(bytes, size - 8));
    struct token token;
    token_decode(&r, &token);
    struct reader check = reader_of(bytes_of(bytes + size - 8, 8));
    if (!reader_is_done(&r) ||
        read_u64(&check) != hash_bytes_seeded(bytes_of(bytes, size - 8), key)) {
        return Q_EPROTO;
    }
    *out_token = token;
    return Q_OK;
}
