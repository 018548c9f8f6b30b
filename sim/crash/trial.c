#include "sim/crash/trial.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"

#include <inttypes.h>

#define FLUSH_EVERY 3 /* Engine batches between flushes, as in the workloads. */
#define LEADER      ((node_id)2)
#define HLC_STEP    (UINT64_C(1) << HLC_COUNTER_BITS)

/* ---- checking a start ---- */

/* Checks the applied state of the current group on a node that has just started. */
static void check_state(struct trial *trial, raft_index persisted)
{
    const struct trial_crash *crash = &trial->crash;
    const size_t group = trial->rig.current;
    const struct raft *raft = rig_raft(&trial->rig);
    if (raft == NULL) {
        return;
    }
    const struct crash_chain *history = crash->histories[group];
    const raft_index applied = raft->applied_index;
    trial->applied[group] = applied;
    ledger_check_applied(&crash->before->groups[group].ledger, applied, crash->at,
                         &trial->violation);
    if (applied > crash_chain_last(history) || applied < history->before) {
        violation_report(&trial->violation, "state",
                         "applied %" PRIu64 " at start, but only (%" PRIu64 ", %" PRIu64
                         "] can have been committed",
                         applied, history->before, crash_chain_last(history));
        return;
    }
    const uint64_t hash = node_state_hash(trial->rig.node->groups, history->group);
    if (hash != crash_chain_state_hash(history, applied)) {
        violation_report(&trial->violation, "state",
                         "group %u: after entry %" PRIu64 " the state is %016" PRIx64
                         ", not %016" PRIx64,
                         history->group, applied, hash, crash_chain_state_hash(history, applied));
    }
    const struct tape *tape = crash_machine_tape(trial->machine);
    struct tape_names names = tape->image.names;
    if (applied != persisted && tape_names_find(&names, "snapshots/install") == NULL &&
        tape_names_find(&names, "snapshots/ingest") == NULL && trial->first == 0) {
        violation_report(&trial->violation, "state",
                         "applied %" PRIu64 " at start, but %" PRIu64 " was persisted", applied,
                         persisted);
    }
}

/* Returns the group's applied index in the engine, before the node starts. */
static raft_index read_persisted(struct crash_machine *machine, group_id group)
{
    struct machine state;
    const int err = machine_init(&state, crash_machine_engine(machine), group);
    Q_CHECK(err == Q_OK);
    const raft_index applied = state.meta.applied_index;
    machine_deinit(&state);
    return applied;
}

static void take_violation(struct trial *trial)
{
    if (trial->rig.violation.found && !trial->violation.found) {
        trial->violation = trial->rig.violation;
    }
}

/* Checks that the current group holds what it had promised, and begins its new ledger from
 * there. */
static void check_group(struct trial *trial, raft_index persisted)
{
    struct rig *rig = &trial->rig;
    const struct trial_crash *crash = &trial->crash;
    const struct ledger *before = &crash->before->groups[rig->current].ledger;
    const size_t found = ledger_find(before, rig_raft(rig), crash->at, &trial->violation);
    trial->found[rig->current] = found;
    check_state(trial, persisted);
    if (!trial->violation.found) {
        struct ledger *ledger = &rig_group(rig)->ledger;
        ledger_deinit(ledger);
        ledger_init_after(ledger, before, crash->at, found, crash->was_killed);
    }
}

void trial_init(struct trial *trial,
                struct tape *tape,
                const struct trial_crash *crash,
                const struct rig_options *options,
                uint64_t starts)
{
    *trial = (struct trial){.crash = *crash, .first = tape->op_count};
    trial->machine = crash_machine_new(tape, FLUSH_EVERY);
    struct rig *rig = &trial->rig;
    rig_init(rig, options, trial->machine);
    rig->starts = starts;
    rig->now_ms = 100000;
    /* Identity and peers are the same in all groups' ledgers, so use the first. */
    const struct ledger *ledger = &crash->before->groups[0].ledger;
    const uint32_t with_map = ledger_mark_at(ledger, crash->at)->peers_with_map;
    for (node_id id = 2; id <= options->node_count; id++) {
        if ((with_map >> id & 1) != 0) {
            rig_peer_knows(rig, id, crash->map);
        }
    }
    raft_index persisted[CRASH_GROUPS_MAX];
    for (size_t i = 0; i < options->group_count; i++) {
        persisted[i] = read_persisted(trial->machine, CRASH_GROUP + (group_id)i);
    }
    if (!rig_start(rig)) {
        take_violation(trial);
        return;
    }
    ledger_check_identity(ledger, &rig->identity, crash->at, &trial->violation);
    for (rig->current = 0; rig->current < options->group_count; rig->current++) {
        check_group(trial, persisted[rig->current]);
    }
    rig->current = 0;
    if (trial->violation.found) {
        return;
    }
    rig_confirm(rig);
    rig_run_until_idle(rig);
    take_violation(trial);
    trial->end = rig_at(rig);
}

void trial_deinit(struct trial *trial)
{
    rig_deinit(&trial->rig);
    crash_machine_free(trial->machine);
}

/* ---- continuing to work ---- */

static void append_noop(struct crash_chain *chain, raft_term term)
{
    const struct raft_entry entry = {
        .term = term, .hlc = chain->machine.meta.shard_time + HLC_STEP, .kind = RAFT_ENTRY_NOOP};
    crash_chain_append(chain, &entry);
}

static void append_set(struct crash_chain *chain, raft_term term, const char *value)
{
    const struct bytes args[] = {bytes_of_text("after"), bytes_of_text(value)};
    const struct request request = {.op = OP_SET, .args = args, .arg_count = 2};
    uint8_t payload[64];
    struct writer w = writer_of(payload, sizeof payload);
    request_encode(&request, &w);
    Q_CHECK(!w.failed);
    const struct raft_entry entry = {.term = term,
                                     .hlc = chain->machine.meta.shard_time + HLC_STEP,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = bytes_of(payload, writer_size(&w))};
    crash_chain_append(chain, &entry);
}

/* A new leader, elected by the peers, sends the committed entries and commits new ones. The node
 * must apply and acknowledge them. */
static void follow_new_leader(struct trial *trial, struct crash_chain *chain)
{
    const struct trial_crash *crash = &trial->crash;
    struct rig *rig = &trial->rig;
    const struct raft *raft = rig_raft(rig);
    const struct ledger *ledger = &crash->before->groups[rig->current].ledger;
    const raft_index committed = ledger_mark_at(ledger, crash->at)->committed;
    const raft_index first = crash_chain_last(chain) + 1;
    for (raft_index i = first; i <= committed; i++) {
        crash_chain_append(chain, &crash_chain_at(crash->histories[rig->current], i)->entry);
    }
    const raft_term term = raft->hard.term + 1;
    append_noop(chain, term);
    append_set(chain, term, "the crash");
    append_set(chain, term, "all");
    const raft_index last = crash_chain_last(chain);
    struct raft_entry *entries = heap_alloc((chain->count + 1) * sizeof *entries);
    for (raft_index i = first; i <= last; i++) {
        entries[i - first] = crash_chain_at(chain, i)->entry;
    }
    const struct raft_message message = {.kind = RAFT_MSG_APPEND,
                                         .from = LEADER,
                                         .to = RIG_SELF,
                                         .term = term,
                                         .prev_index = first - 1,
                                         .prev_term = crash_chain_term(chain, first - 1),
                                         .commit = last,
                                         .entry_count = (uint32_t)(last - first + 1)};
    rig_send(rig, &message, entries);
    heap_free(entries);
    rig_run_until_idle(rig);
    if (raft->applied_index != last || raft->log.last_index != last ||
        rig_group(rig)->acked != last) {
        violation_report(&rig->violation, "goes_on",
                         "a leader's log ends at %" PRIu64 ", the node's at %" PRIu64
                         ", applied %" PRIu64 ", acknowledged %" PRIu64,
                         last, raft->log.last_index, raft->applied_index, rig_group(rig)->acked);
    }
}

/* The only node of its cluster elects itself and answers clients. */
static void serve_alone(struct trial *trial, struct crash_chain *chain)
{
    const struct trial_crash *crash = &trial->crash;
    struct rig *rig = &trial->rig;
    rig_elect(rig);
    if (rig->violation.found) {
        return;
    }
    rig_submit_set(rig, "after", bytes_of_text("the crash"));
    rig_submit_set(rig, "after", bytes_of_text("all"));
    rig_run_until_idle(rig);
    for (size_t i = 0; i < rig->request_count; i++) {
        if (!rig->requests[i].is_done || rig->requests[i].is_error) {
            violation_report(&rig->violation, "goes_on", "a write is not done");
        }
    }
    const struct ledger *ledger = &crash->before->groups[rig->current].ledger;
    const raft_index committed = ledger_mark_at(ledger, crash->at)->committed;
    for (raft_index i = chain->before + 1; i <= committed; i++) {
        if (ledger_entry_hash(&crash_chain_at(chain, i)->entry) !=
            ledger_entry_hash(&crash_chain_at(crash->histories[rig->current], i)->entry)) {
            violation_report(&rig->violation, "goes_on",
                             "entry %" PRIu64 " was committed and is another one now", i);
        }
    }
}

/* Checks, after the second crash, that the node has all entries and applies them once it knows that
 * they are committed. */
static void catch_up(struct trial *again, struct crash_chain *chain, raft_term term)
{
    struct rig *rig = &again->rig;
    const raft_index last = crash_chain_last(chain);
    if (rig->options.node_count == 1) {
        rig_elect(rig);
    } else {
        const struct raft_message message = {.kind = RAFT_MSG_HEARTBEAT,
                                             .from = LEADER,
                                             .to = RIG_SELF,
                                             .term = term,
                                             .commit = last,
                                             .index = last};
        rig_send(rig, &message, NULL);
        rig_run_until_idle(rig);
    }
    if (!rig->violation.found && rig_raft(rig)->applied_index < last) {
        violation_report(&rig->violation, "goes_on",
                         "applied only %" PRIu64 " of %" PRIu64 " entries after the second crash",
                         rig_raft(rig)->applied_index, last);
    }
    take_violation(again);
}

/* Builds the machine after a crash at the end of the tape that loses as much as possible. */
static void cut_at_end(const struct crash_machine *machine, bool is_kill, struct tape *out_tape)
{
    const struct tape *tape = crash_machine_tape(machine);
    struct tape_cursor cursor;
    tape_cursor_init(&cursor, tape);
    while (cursor.at < tape->op_count) {
        tape_cursor_advance(&cursor);
    }
    const struct tape_cut cut = {.is_kill = is_kill, .version = cursor.flushed};
    tape_cut(&cursor, &cut, out_tape);
    tape_cursor_deinit(&cursor);
}

static void crash_again(struct trial *trial, bool is_kill, struct crash_chain *chains)
{
    struct rig *rig = &trial->rig;
    const size_t count = rig->options.group_count;
    raft_term terms[CRASH_GROUPS_MAX];
    struct trial_crash crash = {
        .before = rig, .at = rig_at(rig), .was_killed = is_kill, .map = rig_map(rig)};
    for (rig->current = 0; rig->current < count; rig->current++) {
        terms[rig->current] = rig_raft(rig)->hard.term;
        crash.histories[rig->current] = &chains[rig->current];
    }
    rig->current = 0;
    rig_stop(rig);
    struct tape tape;
    cut_at_end(trial->machine, is_kill, &tape);
    struct trial again;
    trial_init(&again, &tape, &crash, &rig->options, rig->starts + 1);
    for (size_t i = 0; i < count; i++) {
        again.rig.groups[i].chain = &chains[i];
    }
    for (size_t i = 0; i < count && !again.violation.found; i++) {
        again.rig.current = i;
        catch_up(&again, &chains[i], terms[i]);
    }
    if (again.violation.found) {
        trial->violation = again.violation;
    }
    trial_deinit(&again);
}

static void resume_work(struct trial *trial, struct crash_chain *chains)
{
    struct rig *rig = &trial->rig;
    for (rig->current = 0; rig->current < rig->options.group_count; rig->current++) {
        if (rig->options.node_count == 1) {
            serve_alone(trial, &chains[rig->current]);
        } else {
            follow_new_leader(trial, &chains[rig->current]);
        }
    }
    rig->current = 0;
    take_violation(trial);
}

void trial_continue(struct trial *trial, bool is_kill)
{
    Q_CHECK(!trial->violation.found);
    struct rig *rig = &trial->rig;
    rig_boot(rig);
    take_violation(trial);
    if (trial->violation.found) {
        return;
    }
    struct crash_chain chains[CRASH_GROUPS_MAX];
    for (size_t i = 0; i < rig->options.group_count; i++) {
        crash_chain_init_after(&chains[i], trial->crash.histories[i], trial->applied[i]);
        rig->groups[i].chain = &chains[i];
    }
    resume_work(trial, chains);
    if (!trial->violation.found) {
        crash_again(trial, is_kill, chains);
    }
    for (size_t i = 0; i < rig->options.group_count; i++) {
        rig->groups[i].chain = NULL;
        crash_chain_deinit(&chains[i]);
    }
}
