#include "base/resources/ledger.h"

#include "base/mark.h"
#include "base/min_max.h"

#include <string.h>

/* The "room" is the memory that any command may use without a claim. While a compaction waits for
 * memory that a command was granted, the room shrinks to 1/SMALL_ROOM_PART. That holds back large
 * writes, each of which would add to the memory that the compaction needs. */
#define SMALL_ROOM_PART 16
/* An account never shrinks below its floor: 1/FLOOR_PART of its size, or 1/URGENT_FLOOR_PART while
 * a command wants memory. For this purpose its size is capped at 1/ACCOUNT_PART of the capacity,
 * and at ACCOUNT_MAX. */
#define FLOOR_PART        4
#define URGENT_FLOOR_PART 16
#define ACCOUNT_PART      5
#define ACCOUNT_MAX       ((uint64_t)48 * 1024 * 1024)
/* The write-back cache keeps this part of the capacity while a command writes its result there.
 * With less, the result would be flushed in hundreds of tiny files, and compacted again and again.
 */
#define SPILL_PART 10
/* The limits leave 1/SLACK_PART of the capacity for growth between two ticks. A compaction of that
 * size may run beside any command. */
#define SLACK_PART       32
#define MEASURE_EVERY_MS 100
/* A command counts the bytes that it requests. The allocator's size classes add at most
 * 1/ROUNDING_PART to that. */
#define ROUNDING_PART 4
/* The longest time that a compaction waits for a finished large command's replies and rows to be
 * freed. */
#define COMPACTION_DELAY_MS 1000

/* ---- claims ---- */

/* Returns `claim_count` for an unknown claim. */
static size_t index_of(const struct memory_ledger *ledger, ledger_claim_id id)
{
    size_t i = 0;
    while (i < ledger->claim_count && ledger->claims[i].id != id) {
        i++;
    }
    return i;
}

static struct ledger_claim *find_claim(struct memory_ledger *ledger, ledger_claim_id id)
{
    const size_t i = index_of(ledger, id);
    return i < ledger->claim_count ? &ledger->claims[i] : NULL;
}

static struct ledger_claim *first_waiting(struct memory_ledger *ledger)
{
    for (size_t i = 0; i < ledger->claim_count; i++) {
        if (!ledger->claims[i].is_granted) {
            return &ledger->claims[i];
        }
    }
    return NULL;
}

static uint64_t granted_bytes(const struct memory_ledger *ledger)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < ledger->claim_count; i++) {
        bytes += ledger->claims[i].is_granted ? ledger->claims[i].bytes : 0;
    }
    return bytes;
}

/* True while a compaction waits for memory that a command was granted. A transaction's grant does
 * not count: the smaller room would stall writers in shards that the transaction needs in order to
 * finish. */
static bool has_small_room(const struct memory_ledger *ledger)
{
    for (size_t i = 0; i < ledger->claim_count && ledger->compaction_wanted > 0; i++) {
        const struct ledger_claim *claim = &ledger->claims[i];
        if (claim->is_granted && claim->id != ledger_claim_of(CLAIM_TRANSACTION, claim->id >> 3)) {
            return true;
        }
    }
    return false;
}

/* Drops the claims that their owners have not polled or renewed in time. Unless the room is reduced
 * for a compaction, also drops those that fit into the room and so need no grant. */
static void drop_lapsed(struct memory_ledger *ledger)
{
    const uint64_t room = has_small_room(ledger) ? 0 : ledger->room;
    for (size_t i = ledger->claim_count; i > 0; i--) {
        struct ledger_claim *claim = &ledger->claims[i - 1];
        if (++claim->idle_ticks > LEDGER_LAPSE_TICKS || claim->bytes <= room) {
            ledger_release(ledger, claim->id);
        }
    }
}

/* ---- accounts ---- */

static uint64_t used_from(const struct memory_ledger *ledger, size_t first)
{
    uint64_t bytes = 0;
    for (size_t i = first; i < LEDGER_ACCOUNT_COUNT; i++) {
        bytes += ledger->accounts[i].used;
    }
    return bytes;
}

static uint64_t with_rounding(uint64_t of_commands)
{
    return of_commands + of_commands / ROUNDING_PART;
}

static bool fits_capacity(const struct memory_ledger *ledger, uint64_t bytes)
{
    return used_from(ledger, 0) + bytes <= ledger->capacity;
}

/* Sets LEDGER_OTHER to the resident bytes that no account or command explains. `allocated` is the
 * memory of a command without a grant. Commands with a grant may not have used it yet, so while
 * there are grants the measurement is only a lower bound. */
static void measure_resident(struct memory_ledger *ledger, uint64_t allocated)
{
    struct ledger_account *other = &ledger->accounts[LEDGER_OTHER];
    if (ledger->host.resident != NULL) {
        const uint64_t granted = granted_bytes(ledger);
        const uint64_t known = used_from(ledger, 0) - other->used + granted + allocated;
        other->used = max_u64(minus_u64(ledger->host.resident(ledger->host.context), known),
                              granted > 0 ? other->used : other->max);
    }
}

static bool has_spilling_grant(const struct memory_ledger *ledger)
{
    for (size_t i = 0; i < ledger->claim_count; i++) {
        if (ledger->claims[i].is_granted && ledger->claims[i].spills) {
            return true;
        }
    }
    return false;
}

static uint64_t floor_of(const struct memory_ledger *ledger, size_t id)
{
    if (id == LEDGER_COMPACTION) {
        return ledger->capacity / SLACK_PART;
    }
    if (id == LEDGER_WRITE_CACHE && has_spilling_grant(ledger)) {
        return min_u64(ledger->accounts[id].max,
                       min_u64(ledger->capacity / SPILL_PART, ACCOUNT_MAX));
    }
    return min_u64(ledger->accounts[id].max,
                   min_u64(ledger->capacity / ACCOUNT_PART, ACCOUNT_MAX)) /
           (ledger->terms.is_urgent ? URGENT_FLOOR_PART : FLOOR_PART);
}

/* Sets the limits of the shrinkable accounts from `first` on. Each gets its floor, plus the memory
 * that is left after `for_commands` and the use of the accounts before it. */
static void set_limits(struct memory_ledger *ledger, uint64_t for_commands, size_t first)
{
    uint64_t left =
        minus_u64(ledger->capacity - ledger->capacity / SLACK_PART,
                  used_from(ledger, LEDGER_WRITE_CACHE + 1) + with_rounding(for_commands));
    for (size_t i = 0; i <= LEDGER_WRITE_CACHE; i++) {
        left = minus_u64(left, floor_of(ledger, i));
    }
    for (size_t i = 0; i <= LEDGER_WRITE_CACHE; i++) {
        struct ledger_account *account = &ledger->accounts[i];
        account->limit =
            i < first ? account->limit : min_u64(account->max, floor_of(ledger, i) + left);
        left = minus_u64(left, minus_u64(account->used, floor_of(ledger, i)));
    }
}

static void set_terms(struct memory_ledger *ledger, uint64_t held, bool has_waiter)
{
    const uint64_t beside =
        used_from(ledger, 0) - ledger->accounts[LEDGER_COMPACTION].used + with_rounding(held);
    const uint64_t fitting =
        max_u64(minus_u64(ledger->capacity, beside), floor_of(ledger, LEDGER_COMPACTION));
    struct compaction_terms *terms = &ledger->terms;
    terms->growth_max = held > 0 ? fitting : UINT64_MAX;
    if (held > 0) {
        terms->start_max = fitting;
    } else if (ledger->compaction_due_ms != 0) {
        const bool is_due = has_waiter || ledger->tick_at_ms > ledger->compaction_due_ms;
        terms->start_max = is_due ? UINT64_MAX : minus_u64(fitting, ledger->room);
    } else {
        /* Compactions may continue while a claim waits for slow clients, which can take long. */
        const bool is_next = has_waiter && !ledger->accounts[LEDGER_CLIENTS].is_draining;
        terms->start_max = is_next ? 0 : UINT64_MAX;
    }
}

static bool is_compaction_over(const struct memory_ledger *ledger)
{
    const struct ledger_account *compaction = &ledger->accounts[LEDGER_COMPACTION];
    return compaction->used > compaction->limit;
}

/* Recomputes all limits and applies them. `beside` bytes are kept free for other commands. */
static void rebalance_accounts(struct memory_ledger *ledger, uint64_t beside)
{
    const struct ledger_claim *waiter = first_waiting(ledger);
    const uint64_t held = max_u64(granted_bytes(ledger), ledger->taken);
    ledger->terms.is_urgent = held > 0 || waiter != NULL;
    set_limits(ledger, held + max_u64(beside, waiter != NULL ? waiter->bytes : 0), 0);
    /* Small caches slow all shards. So while the claim still waits for a compaction or slow
     * clients, which can take long, the caches do not shrink for it yet. */
    struct ledger_account *compaction = &ledger->accounts[LEDGER_COMPACTION];
    compaction->is_draining = waiter != NULL && (is_compaction_over(ledger) ||
                                                 ledger->accounts[LEDGER_CLIENTS].is_draining);
    if (compaction->is_draining) {
        set_limits(ledger, held + ledger->room_min, LEDGER_COMPACTION + 1);
    }
    set_terms(ledger, held, waiter != NULL);
    ledger->host.sync(ledger->host.context);
}

/* ---- granting ---- */

/* Whether nothing more will be freed for the claim. */
static bool is_drained(const struct memory_ledger *ledger, const struct ledger_claim *claim)
{
    bool is_draining = is_compaction_over(ledger);
    for (size_t i = 0; i < LEDGER_ACCOUNT_COUNT; i++) {
        is_draining |= ledger->accounts[i].is_draining;
    }
    return !is_draining && ledger->draining_for == claim->id;
}

/* Whether the claim fits, or nothing more can be freed for it. If a waiting compaction has already
 * been delayed by a command, the claim must leave memory for it too. Otherwise a series of commands
 * would starve the compaction. */
static bool may_grant(const struct memory_ledger *ledger,
                      const struct ledger_claim *claim,
                      uint64_t others)
{
    const bool is_behind = ledger->compaction_due_ms != 0 || others > 0;
    const uint64_t compaction = is_behind ? ledger->compaction_wanted : 0;
    return fits_capacity(ledger, with_rounding(others + claim->bytes) + compaction) ||
           is_drained(ledger, claim);
}

/* A compaction may grow until the new terms take effect, so the claim is checked again after
 * that. */
static bool try_grant(struct memory_ledger *ledger, struct ledger_claim *claim)
{
    const uint64_t others = granted_bytes(ledger);
    if (!may_grant(ledger, claim, others)) {
        return false;
    }
    claim->is_granted = true;
    set_terms(ledger, others + claim->bytes, false);
    ledger->host.sync(ledger->host.context);
    claim->is_granted = may_grant(ledger, claim, others);
    ledger->draining_for = claim->is_granted ? 0 : ledger->draining_for;
    return claim->is_granted;
}

static void follow_compaction(struct memory_ledger *ledger, uint64_t now_ms)
{
    if (ledger->compaction_wanted == 0) {
        ledger->compaction_due_ms = 0;
    } else if (ledger->taken > 0 && ledger->compaction_due_ms == 0) {
        ledger->compaction_due_ms = now_ms + COMPACTION_DELAY_MS;
    }
}

static void follow_waiter(struct memory_ledger *ledger,
                          const struct ledger_claim *waiter,
                          uint64_t now_ms)
{
    const bool is_next =
        waiter != NULL && granted_bytes(ledger) == 0 && ledger->compaction_due_ms == 0;
    if (is_next && ledger->draining_for != waiter->id) {
        ledger->drain_number++;
        ledger->drain_from_ms = now_ms;
    }
    ledger->draining_for = is_next ? waiter->id : 0;
}

/* Commands may take half of the unused memory without a claim, so the room shrinks as caches fill.
 */
static void set_room(struct memory_ledger *ledger)
{
    const uint64_t used = used_from(ledger, 0) + with_rounding(granted_bytes(ledger));
    const uint64_t unused = minus_u64(ledger->capacity - ledger->capacity / SLACK_PART, used);
    ledger->room = max_u64(ledger->room_min, min_u64(unused / 2, ledger->room_max));
}

void ledger_open(struct memory_ledger *ledger,
                 uint64_t capacity,
                 uint64_t command_max,
                 struct ledger_host host)
{
    *ledger = (struct memory_ledger){.capacity = capacity,
                                     .room = command_max / LEDGER_ROOM_PART,
                                     .room_min = command_max / LEDGER_ROOM_PART,
                                     .room_max = command_max / LEDGER_ROOM_PART,
                                     .host = host,
                                     .terms = COMPACTION_UNLIMITED};
    for (size_t i = 0; i < LEDGER_ACCOUNT_COUNT; i++) {
        ledger->accounts[i].limit = UINT64_MAX;
    }
    ledger->accounts[LEDGER_COMPACTION].max = capacity;
}

void ledger_tick(struct memory_ledger *ledger, uint64_t now_ms)
{
    ledger->tick_at_ms = now_ms + LEDGER_TICK_MS;
    drop_lapsed(ledger);
    ledger->host.sync(ledger->host.context);
    follow_compaction(ledger, now_ms);
    struct ledger_claim *waiter = first_waiting(ledger);
    follow_waiter(ledger, waiter, now_ms);
    if (waiter != NULL || ledger->taken > 0 || now_ms >= ledger->measure_at_ms) {
        ledger->measure_at_ms = now_ms + MEASURE_EVERY_MS;
        measure_resident(ledger, 0);
    }
    ledger->taken = ledger->urgent = 0;
    set_room(ledger);
    rebalance_accounts(ledger, ledger->room_min);
    if (waiter != NULL) {
        (void)try_grant(ledger, waiter); /* The claim's owner polls for the result. */
    }
}

uint64_t ledger_deadline(const struct memory_ledger *ledger)
{
    return ledger->terms.is_urgent || ledger->compaction_due_ms != 0 ? ledger->tick_at_ms
                                                                     : UINT64_MAX;
}

uint64_t ledger_limit(const struct memory_ledger *ledger, enum ledger_account_id id, uint64_t usual)
{
    const struct ledger_account *account = &ledger->accounts[id];
    return account->max != 0 ? min_u64(min_u64(account->limit, account->max), usual) : usual;
}

const char *ledger_account_name(enum ledger_account_id id)
{
    static const char *const NAMES[LEDGER_ACCOUNT_COUNT] = {"clients",  "compaction", "bulk",
                                                            "log",      "table",      "block_cache",
                                                            "requests", "histories",  "other"};
    return NAMES[id];
}

uint64_t ledger_room(const struct memory_ledger *ledger, ledger_claim_id id)
{
    if (ledger->claim_count == 0 || id == 0) {
        return ledger->capacity != 0 ? ledger->room : UINT64_MAX;
    }
    const size_t i = index_of(ledger, id);
    if (i < ledger->claim_count && ledger->claims[i].is_granted) {
        return max_u64(ledger->claims[i].bytes, ledger->room);
    }
    return has_small_room(ledger) ? ledger->room / SMALL_ROOM_PART : ledger->room;
}

bool ledger_reserve(struct memory_ledger *ledger,
                    ledger_claim_id id,
                    uint64_t bytes,
                    uint64_t allocated)
{
    if (bytes <= ledger_room(ledger, id)) {
        (void)ledger_renew(ledger, id); /* The command may have no grant. */
        return true;
    }
    if (ledger_is_waiting(ledger, id)) {
        return false;
    }
    struct ledger_claim *claim = find_claim(ledger, id);
    claim = claim != NULL ? claim : &ledger->claims[ledger->claim_count++];
    *claim = (struct ledger_claim){.id = id, .bytes = bytes};
    if (claim == first_waiting(ledger)) {
        ledger->draining_for = 0;
        ledger->host.sync(ledger->host.context);
        measure_resident(ledger, allocated);
        rebalance_accounts(ledger, 0);
        if (try_grant(ledger, claim)) {
            return true;
        }
    }
    Q_MARK(LEDGER_CLAIM_WAITS);
    ledger->waits_total++;
    return false;
}

bool ledger_is_waiting(struct memory_ledger *ledger, ledger_claim_id id)
{
    struct ledger_claim *claim = find_claim(ledger, id);
    if (claim == NULL) {
        return ledger->claim_count == LEDGER_CLAIMS_MAX;
    }
    claim->idle_ticks = claim->is_granted ? claim->idle_ticks : 0;
    return !claim->is_granted;
}

bool ledger_renew(struct memory_ledger *ledger, ledger_claim_id id)
{
    struct ledger_claim *claim = find_claim(ledger, id);
    if (claim == NULL || !claim->is_granted) {
        return false;
    }
    claim->idle_ticks = 0;
    return true;
}

bool ledger_yield(struct memory_ledger *ledger, ledger_claim_id id)
{
    struct ledger_claim *claim = find_claim(ledger, id);
    if (claim == NULL || !claim->is_granted || ledger->compaction_wanted == 0) {
        return false;
    }
    claim->is_granted = false;
    ledger->compaction_due_ms = max_u64(ledger->tick_at_ms, 1);
    return true;
}

void ledger_note_spill(struct memory_ledger *ledger, ledger_claim_id id)
{
    struct ledger_claim *claim = find_claim(ledger, id);
    if (claim != NULL) {
        claim->spills = true;
    }
}

void ledger_release(struct memory_ledger *ledger, ledger_claim_id id)
{
    struct ledger_claim *claim = find_claim(ledger, id);
    if (claim == NULL) {
        return;
    }
    /* The grant counts until the next tick, because the command's reply and rows are still in
     * memory. */
    ledger->taken = max_u64(ledger->taken, claim->is_granted ? claim->bytes : 0);
    ledger->claim_count--;
    memmove(claim, claim + 1,
            (size_t)(ledger->claims + ledger->claim_count - claim) * sizeof *claim);
}

void ledger_take(struct memory_ledger *ledger, uint64_t bytes)
{
    if (bytes > ledger_room(ledger, 0) && bytes > ledger->urgent) {
        ledger->urgent = bytes;
        ledger->taken = max_u64(ledger->taken, bytes);
        rebalance_accounts(ledger, 0);
    }
}

static uint64_t unused_after_taking(struct memory_ledger *ledger, uint64_t bytes)
{
    ledger_take(ledger, min_u64(bytes, ledger->capacity));
    return minus_u64(ledger->capacity, ledger->host.resident(ledger->host.context));
}

uint64_t ledger_unused(struct memory_ledger *ledger, uint64_t wanted)
{
    if (ledger->host.resident == NULL) {
        return 0;
    }
    /* Taking just more than the room makes the host return its free pages before it measures. */
    uint64_t unused = unused_after_taking(ledger, ledger->room + 1);
    const uint64_t shrinkable = used_from(ledger, 0) - used_from(ledger, LEDGER_WRITE_CACHE + 1);
    if (wanted > unused + shrinkable) {
        return unused;
    }
    /* One round is enough, unless the accounts understate the resident memory. */
    for (uint64_t bytes = wanted;; bytes *= 2) {
        unused = unused_after_taking(ledger, bytes);
        if (unused >= wanted || bytes >= ledger->capacity) {
            return unused;
        }
    }
}
