#include "sim/workload/expiring.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "sim/world/draw.h"

#include <stdio.h>

#define TTL_MIN_MS 10
#define CROWD_KEYS 32
#define CROWD_MS   4000 /* The "crowd" keys expire together, at multiples of this. */
/* A stamp may exceed all readings by this much, because the hybrid clock keeps counting while the
 * wall clock stands still. */
#define COUNTED_MS 1

/* ---- when values may vanish ---- */

void expiring_init(struct expiring *expiring)
{
    *expiring = (struct expiring){.behind_ms = INT64_MIN};
}

void expiring_deinit(struct expiring *expiring)
{
    heap_free(expiring->values);
}

void expiring_read_clock(struct expiring *expiring, uint64_t right_ms, uint64_t read_ms)
{
    const int64_t behind_ms = (int64_t)right_ms - (int64_t)read_ms;
    expiring->high_ms = read_ms > expiring->high_ms ? read_ms : expiring->high_ms;
    expiring->behind_ms = behind_ms > expiring->behind_ms ? behind_ms : expiring->behind_ms;
}

void expiring_asked(struct expiring *expiring, const struct operation *operation, uint64_t right_ms)
{
    if (!operation_is_checked(operation) || operation->form == FORM_PLAIN) {
        return;
    }
    if (expiring->count == expiring->capacity) {
        expiring->capacity = expiring->capacity == 0 ? 64 : expiring->capacity * 2;
        expiring->values =
            heap_realloc(expiring->values, expiring->capacity * sizeof *expiring->values);
    }
    struct expiring_value *value = &expiring->values[expiring->count++];
    *value = (struct expiring_value){.size = operation->argument_size,
                                     .is_absolute = operation->form != FORM_PX};
    Q_CHECK(value->size <= sizeof value->value);
    memcpy(value->key, operation->key, sizeof value->key);
    memcpy(value->value, operation->argument, value->size);
    if (operation->form == FORM_PX) {
        value->at_ms = right_ms;
        value->ttl_ms = operation->ttl_ms;
    } else if (operation->form == FORM_PXAT) {
        value->at_ms = operation->expires_at_ms;
    } /* With KEEPTTL, the kept expiry may be due at any time. */
}

static bool may_have_vanished(const struct expiring *expiring, const struct expiring_value *value)
{
    if (expiring->behind_ms == INT64_MIN) {
        return false; /* No clock was read, so nothing was written. */
    }
    int64_t at_ms = (int64_t)(value->at_ms + value->ttl_ms);
    at_ms -= value->is_absolute ? 0 : expiring->behind_ms;
    return at_ms <= (int64_t)expiring->high_ms + COUNTED_MS;
}

void expiring_record_expiries(struct expiring *expiring, struct history *history, uint64_t now)
{
    size_t kept = 0;
    for (size_t i = 0; i < expiring->count; i++) {
        const struct expiring_value *value = &expiring->values[i];
        if (!may_have_vanished(expiring, value)) {
            expiring->values[kept++] = *value;
            continue;
        }
        const struct history_call call = {.client = UINT32_MAX,
                                          .kind = HISTORY_EXPIRY,
                                          .key = bytes_of_text(value->key),
                                          .expected = bytes_of(value->value, value->size)};
        (void)history_invoke(history, &call, now);
    }
    expiring->count = kept;
}

/* ---- operations ---- */

/* Draws an operation whose reply is not checked. Comparing the replicas' states shows whether all
 * did the same. */
static void draw_unchecked(struct prng *prng, struct operation *out)
{
    static const enum operation_form LISTS[] = {FORM_PUSH, FORM_PUSH, FORM_EXPIRE, FORM_POP};
    static const enum operation_form CROWD[] = {FORM_CROWD, FORM_CROWD, FORM_LOOK};
    out->kind = HISTORY_WRITE;
    const uint64_t at = prng_below(prng, 5);
    if (at == 0) {
        out->form = prng_chance(prng, 2, 3) ? FORM_EXPIRE_GT : FORM_PERSIST;
        return;
    }
    if (at < 4) {
        out->form = CROWD[prng_below(prng, 3)];
        out->kind = out->form == FORM_LOOK ? HISTORY_READ : HISTORY_WRITE;
        (void)snprintf(out->key, sizeof out->key, "y%u", (unsigned)prng_below(prng, CROWD_KEYS));
        return;
    }
    out->form = LISTS[prng_below(prng, 4)];
    if (out->form == FORM_EXPIRE && prng_chance(prng, 1, 3)) {
        out->ttl_ms = 0; /* Expires at once. */
    }
    (void)snprintf(out->key, sizeof out->key, "x%u", (unsigned)prng_below(prng, 4));
}

void expiring_draw(struct prng *prng,
                   uint32_t ttl_max_ms,
                   uint32_t read_percent,
                   struct operation *out)
{
    static const enum operation_form FORMS[] = {FORM_PX,   FORM_PX,    FORM_PX,  FORM_PX,
                                                FORM_PXAT, FORM_PLAIN, FORM_KEEP};
    if (prng_chance(prng, read_percent, 100)) {
        out->kind = HISTORY_READ;
        return;
    }
    const uint64_t at = prng_below(prng, 9);
    out->ttl_ms = (uint32_t)draw_log_uniform(prng, TTL_MIN_MS, ttl_max_ms);
    out->kind = at < 2 ? HISTORY_WRITE : HISTORY_ADD;
    if (at == 4) {
        out->kind = HISTORY_CAS;
    } else if (at == 5) {
        out->kind = HISTORY_DELETE;
    } else if (at > 5) {
        draw_unchecked(prng, out);
        return;
    }
    if (out->kind == HISTORY_WRITE || out->kind == HISTORY_ADD || out->kind == HISTORY_CAS) {
        out->form = FORMS[prng_below(prng, sizeof FORMS / sizeof FORMS[0])];
    }
}

size_t expiring_words(const struct operation *operation)
{
    const size_t added = operation->kind == HISTORY_ADD ? 1 : 0; /* NX */
    switch (operation->form) {
    case FORM_PLAIN: return added;
    case FORM_PX:
    case FORM_PXAT: return added + 2;
    case FORM_KEEP: return added + 1;
    case FORM_EXPIRE_GT: return 2;
    case FORM_CROWD: return 3;
    case FORM_PUSH:
    case FORM_EXPIRE: return 1;
    case FORM_PERSIST:
    case FORM_POP:
    case FORM_LOOK: return 0;
    }
    return 0;
}

static void add_word(struct buf *out, const char *word)
{
    buf_append_format(out, "$%zu\r\n%s\r\n", strlen(word), word);
}

static void add_number(struct buf *out, uint64_t number)
{
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%llu", (unsigned long long)number);
    add_word(out, digits);
}

void expiring_encode(const struct operation *operation, struct buf *out)
{
    if (operation->kind == HISTORY_ADD) {
        add_word(out, "NX");
    }
    switch (operation->form) {
    case FORM_PX:
        add_word(out, "PX");
        add_number(out, operation->ttl_ms);
        break;
    case FORM_PXAT:
        add_word(out, "PXAT");
        add_number(out, operation->expires_at_ms);
        break;
    case FORM_KEEP: add_word(out, "KEEPTTL"); break;
    case FORM_EXPIRE_GT:
        add_number(out, operation->ttl_ms);
        add_word(out, "GT");
        break;
    case FORM_EXPIRE:
    case FORM_PUSH: add_number(out, operation->ttl_ms); break;
    case FORM_CROWD:
        add_number(out, operation->ttl_ms);
        add_word(out, "PXAT");
        add_number(out, (operation->expires_at_ms / CROWD_MS + 1) * CROWD_MS);
        break;
    case FORM_PLAIN:
    case FORM_PERSIST:
    case FORM_POP:
    case FORM_LOOK: break;
    }
}
