#include "db/machine/memory/meter.h"

#include "base/err.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "db/collection/rows.h"
#include "db/command.h"
#include "db/transaction.h"

#include <inttypes.h>
#include <stdio.h>

#define KIB ((uint64_t)1024)
#define MIB (1024 * KIB)

/* The program, the log and RocksDB keep this much of a memory budget, and a quarter of the rest. */
#define BUDGET_RESERVE (16 * MIB)
/* The program, the log and RocksDB keep at least this much. */
#define BUDGET_KEPT_MIN (38 * MIB)
/* The ceiling is an eighth above the limit, and at least this much. */
#define CEILING_MARGIN_MIN (12 * MIB)
/* An entry needs no interpreter or workspace beside it, so it may exceed a small limit by a
 * quarter, up to this size. */
#define ENTRY_RAISED_MAX (50 * MIB)
/* The cost of a row in the overlay or the write-back cache, besides its key and value. */
#define ROW_COST 96
/* A read whose reply exceeds the limit may hold 1/BESIDE_REPLY_PART of the limit in other
 * memory. */
#define BESIDE_REPLY_PART 8

uint64_t meter_limit_of_budget(uint64_t budget)
{
    if (budget <= BUDGET_KEPT_MIN) {
        return 0;
    }
    return min_nonzero((budget - BUDGET_RESERVE) / 4 * 3, budget - BUDGET_KEPT_MIN);
}

uint64_t meter_ceiling_of_limit(uint64_t limit)
{
    const uint64_t margin = limit / 8 > CEILING_MARGIN_MIN ? limit / 8 : CEILING_MARGIN_MIN;
    return limit != 0 ? limit + margin : 0;
}

uint64_t meter_budget_of_limit(uint64_t limit)
{
    const uint64_t budget = (limit + 2) / 3 * 4 + BUDGET_RESERVE;
    return budget > limit + BUDGET_KEPT_MIN ? budget : limit + BUDGET_KEPT_MIN;
}

uint64_t meter_entry_limit(uint64_t limit)
{
    if (limit == 0 || limit >= ENTRY_RAISED_MAX) {
        return limit;
    }
    return min_nonzero(limit + limit / 4, ENTRY_RAISED_MAX);
}

/* ---- counting ---- */

uint64_t meter_written(const struct overlay *overlay)
{
    return overlay->bytes + ROW_COST * overlay->operation_count;
}

/* Returns the larger use of two phases: while the command runs, and when its rows and its reply are
 * copied. */
uint64_t meter_used(const struct machine *machine)
{
    const struct meter *meter = &machine->meter;
    const uint64_t written = meter_written(&machine->overlay) - meter->written_before;
    const uint64_t reply = buf_size(meter->reply) - meter->reply_start;
    const uint64_t running = meter->pages + meter->scratch + written + reply;
    const uint64_t ending = 2 * written + meter->reply_copies * reply;
    return meter->held + (running > ending ? running : ending);
}

/* ---- reserving ---- */

struct memory_ledger *meter_ledger(const struct command_memory *node)
{
    return node != NULL ? node->ledger : NULL;
}

static uint64_t measure_unused(const struct command_memory *node, uint64_t wanted)
{
    return meter_ledger(node) != NULL ? ledger_unused(node->ledger, wanted) : 0;
}

bool meter_reserve(const struct command_memory *node,
                   ledger_claim_id claim,
                   uint64_t bytes,
                   uint64_t allocated)
{
    if (meter_ledger(node) == NULL) {
        return true;
    }
    if (claim == 0) {
        ledger_take(node->ledger, bytes);
        return true;
    }
    return ledger_reserve(node->ledger, claim, bytes, allocated);
}

bool meter_affords(const struct command_memory *node, uint64_t bytes, uint64_t allocated)
{
    const bool is_above = node->limit != 0 && bytes > node->limit;
    return (!is_above || bytes - allocated <= measure_unused(node, bytes - allocated)) &&
           meter_reserve(node, 0, bytes, allocated);
}

/* Returns false, and stops the running command, if it has to wait for the memory. */
static bool reserve_memory(struct machine *machine, uint64_t bytes)
{
    struct meter *meter = &machine->meter;
    meter->check_above = bytes;
    /* The count includes copies that are made later, so half of it is a safe guess of what exists.
     */
    meter->must_wait = !meter_reserve(meter->node, meter->claim, bytes, meter_used(machine) / 2);
    return !meter->must_wait;
}

/* Whether a read that exceeds the limit may continue: it holds little but its reply, and the reply
 * fits into unused memory. The count of other memory is too rough to allow the same for it. */
static bool reply_fits_unused(struct machine *machine, uint64_t used)
{
    struct meter *meter = &machine->meter;
    if (machine->is_applying || meter->held > 0 || meter->is_exceeded ||
        meter->pages + meter->scratch > meter->limit / BESIDE_REPLY_PART) {
        return false;
    }
    /* A read that can wait keeps other large commands out. One that cannot takes only what its
     * reply needs. */
    if (meter->reply_limit == 0 && meter->claim != 0 &&
        !reserve_memory(machine, 2 * meter->limit)) {
        return false;
    }
    if (used > meter->reply_limit) {
        /* One copy of the reply exists already. The caches may still grow while it is read. */
        const uint64_t covered = used / meter->reply_copies - meter->limit / BESIDE_REPLY_PART;
        meter->reply_limit = covered + measure_unused(meter->node, used - covered);
        meter->check_above = max_u64(meter->check_above, meter->reply_limit);
    }
    return used <= meter->reply_limit;
}

/* Doubling bounds the work that is repeated after waits. A result that is written as it is built
 * spills at three quarters of the limit, so its claim stops just above that, and leaves the rest to
 * the write-back cache (ledger_note_spill). */
static uint64_t next_claim(const struct meter *meter, uint64_t used)
{
    const uint64_t of_spilling = meter->limit / 32 * 25;
    const uint64_t most = meter->may_spill && used <= of_spilling ? of_spilling : meter->limit;
    return max_u64(used, min_u64(2 * used, most));
}

/* Makes sure that the command may hold `used` bytes. Returns false if it must stop. */
static bool reserve_for(struct machine *machine, uint64_t used)
{
    struct meter *meter = &machine->meter;
    if (used > meter->check_above && !meter->is_exceeded) {
        meter->is_exceeded = !reserve_memory(machine, next_claim(meter, used));
    }
    return !meter->is_exceeded;
}

Q_NOINLINE bool meter_check(struct machine *machine, uint64_t extra)
{
    struct meter *meter = &machine->meter;
    const uint64_t used = meter_used(machine) + extra;
    meter->is_exceeded |= used > meter->limit && !reply_fits_unused(machine, used);
    return reserve_for(machine, used);
}

bool meter_expect(struct machine *machine, uint64_t extra)
{
    const uint64_t limit = machine->meter.limit;
    return limit == 0 || reserve_for(machine, min_u64(meter_used(machine) + extra, limit));
}

void meter_describe(uint64_t limit, char out_text[METER_REFUSAL_SIZE])
{
    (void)snprintf(out_text, METER_REFUSAL_SIZE,
                   "the request needs more than the %" PRIu64 " KiB that the memory budget allows: "
                   "split it, or raise --memory; nothing was done",
                   limit / KIB);
}

void meter_refuse(struct buf *reply, uint64_t limit)
{
    char text[METER_REFUSAL_SIZE];
    meter_describe(limit, text);
    reply_error(reply, "TOOBIG", "%s", text);
}

/* ---- which operations ---- */

bool meter_may_refuse(const struct request *request)
{
    const enum op op = request->op;
    return transaction_takes(op) || op == OP_EXEC || op == OP_KEY_EXPORT || op == OP_KEY_IMPORT ||
           op == OP_MOVE_TO;
}

bool meter_command_may_spill(enum op op, uint64_t shard_limit)
{
    static const enum command_id STORES[] = {
        CMD_SORT,           CMD_SDIFFSTORE,  CMD_SINTERSTORE,      CMD_SUNIONSTORE,
        CMD_ZDIFFSTORE,     CMD_ZINTERSTORE, CMD_ZUNIONSTORE,      CMD_ZRANGESTORE,
        CMD_GEOSEARCHSTORE, CMD_GEORADIUS,   CMD_GEORADIUSBYMEMBER};
    for (size_t i = 0; shard_limit != 0 && i < sizeof STORES / sizeof *STORES; i++) {
        if (command_rows[STORES[i]].op == op) {
            return true;
        }
    }
    return op == command_rows[CMD_COPY].op || op == command_rows[CMD_BITOP].op;
}

/* BITOP spills from cluster version 5 on, when it carries a size limit. */
static bool is_older_bitop(const struct request *request)
{
    return request->op == command_rows[CMD_BITOP].op && request->a == 0;
}

/* ---- running ---- */

/* Estimates how much memory the command needs at which an entry has exceeded the node's ceiling. */
static void note_need(struct machine *machine, const struct request *command, uint64_t others)
{
    struct meter *meter = &machine->meter;
    const uint64_t limit = meter->limit;
    if (meter->needed == 0 && !meter->must_wait && !machine->is_speculative) {
        meter->limit = 0;
        const uint64_t estimate = meter->held + others + meter_estimate(machine, command);
        meter->needed = estimate > 2 * limit ? estimate : 2 * limit;
        meter->limit = limit;
    }
}

/* Runs a command inside a transaction or inside the effects of a script. */
static int operate_inside(struct machine *machine,
                          operation_fn operation,
                          const struct request *request,
                          struct buf *reply)
{
    struct meter *meter = &machine->meter;
    const uint64_t scratch = meter->scratch;
    const int err = operation(machine, request, reply);
    meter->scratch = scratch;
    if (meter_check(machine, 0)) {
        return err;
    }
    if (meter->is_in_entry && meter->limit != meter_entry_limit(meter->shared_limit)) {
        note_need(machine, request, 3 * TRANSACTION_WRITES_MAX);
    }
    return Q_ENOMEM;
}

/* Sets the meter up. Returns the limit past which the request is refused; 0 = there is none. */
static uint64_t begin_metering(struct machine *machine,
                               const struct request *request,
                               struct buf *reply)
{
    static const struct command_memory NO_BUDGET = {0};
    struct meter *meter = &machine->meter;
    const struct command_memory *node = meter->node != NULL ? meter->node : &NO_BUDGET;
    const uint64_t logged = machine->meta.layout.memory_limit;
    meter->shared_limit = machine->is_applying ? logged : node->limit;
    uint64_t refusing =
        min_nonzero(min_nonzero(meter->shared_limit, node->limit), meter->caller_limit);
    meter->limit = refusing;
    if (meter->is_in_entry) {
        /* A command that spills also fills the write-back cache, so its limit is not raised. */
        const uint64_t allowed =
            meter->may_spill && !is_older_bitop(request) ? logged : meter_entry_limit(logged);
        /* The leader has already checked a script's effects, and may apply them without the
         * commands. */
        refusing = request->op == OP_EFFECTS ? 0 : allowed;
        /* An entry with neither limit nor ceiling is still metered, so avoid 0, which turns the
         * meter off. */
        meter->limit = min_nonzero(min_nonzero(refusing, node->ceiling), UINT64_MAX);
    }
    meter->check_above =
        node->ledger != NULL ? ledger_room(node->ledger, meter->claim) : UINT64_MAX;
    meter->written_before = meter_written(&machine->overlay);
    meter->reply = reply;
    meter->reply_start = buf_size(reply);
    /* The reply to a request with an id is also stored as a row. */
    meter->reply_copies = METER_REPLY_COPIES + (request->request_id.size > 0 ? 2 : 0);
    meter->reply_limit = 0;
    meter->pages = 0;
    meter->scratch = 0;
    meter->needed = 0;
    meter->spilled_id = 0;
    meter->has_saved_spill = false;
    meter->is_exceeded = false;
    meter->must_wait = false;
    meter->engine_err = Q_OK;
    return refusing;
}

static int operate_outermost(struct machine *machine,
                             operation_fn operation,
                             const struct request *request,
                             struct buf *reply)
{
    struct meter *meter = &machine->meter;
    const uint64_t refusing = begin_metering(machine, request, reply);
    const struct shard_meta meta = machine->meta;
    const size_t operations = machine->overlay.operation_count;
    const int failure = machine->failure;
    const int err = operation(machine, request, reply);
    meter->scratch = 0;
    if (meter_fits(machine, 0)) {
        return err;
    }
    /* The limit was exceeded. Ignore the command's own result, which may be any consequence of its
     * failed reads. */
    machine->failure = failure;
    if (meter->engine_err != Q_OK) {
        return meter->engine_err;
    }
    machine->meta = meta;
    overlay_rewind(&machine->overlay, operations);
    buf_chop_to(reply, meter->reply_start);
    if (meter->must_wait) {
        return METER_WAITS;
    }
    if (meter->limit != refusing) {
        note_need(machine, request, 0);
        meter->needed = min_nonzero(meter->needed, refusing);
        return Q_ENOMEM;
    }
    Q_MARK(METER_UNDOES);
    meter_refuse(reply, refusing);
    return Q_OK;
}

Q_NOINLINE int meter_operate(struct machine *machine,
                             operation_fn operation,
                             const struct request *request,
                             struct buf *reply)
{
    struct meter *meter = &machine->meter;
    if (meter->limit != 0) {
        return operate_inside(machine, operation, request, reply);
    }
    if (!meter_may_refuse(request) && request->op != OP_EFFECTS) {
        meter->claim = 0; /* No waiting: this operation could not be undone. */
        return operation(machine, request, reply);
    }
    int err = operate_outermost(machine, operation, request, reply);
    meter->limit = 0;
    if ((err == Q_OK || err == METER_WAITS) && meter->spilled_id != 0 &&
        (meter->is_exceeded || !meter->has_saved_spill)) {
        const int delete_err = collection_delete_spilled(machine, meter->spilled_id);
        err = delete_err != Q_OK ? delete_err : err;
    }
    return err;
}

int meter_set_limit(struct machine *machine, const struct request *request, struct buf *reply)
{
    machine->meta.layout.memory_limit = (uint64_t)request->a;
    reply_status(reply, "OK");
    return Q_OK;
}
