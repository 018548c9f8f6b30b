#include "sim/crash/script.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"

#include <stdio.h>

void script_turn_to(struct crash_run *run, size_t group)
{
    run->rig.current = group;
    run->script = &run->scripts[group];
}

static struct raft_entry *add_entry(struct crash_run *run, raft_term term, bool is_command)
{
    Q_CHECK(run->script->entry_count < CRASH_ENTRIES_MAX);
    struct raft_entry *entry = &run->script->entries[run->script->entry_count++];
    *entry = (struct raft_entry){.term = term,
                                 .hlc = HLC_FIRST + term * 1000 * HLC_STEP +
                                        run->script->entry_count * HLC_STEP,
                                 .kind = is_command ? RAFT_ENTRY_COMMAND : RAFT_ENTRY_NOOP};
    return entry;
}

static struct bytes encode(const struct request *request)
{
    const size_t size = request_encoded_size(request);
    uint8_t *payload = heap_alloc_raw(size);
    struct writer w = writer_of(payload, size);
    request_encode(request, &w);
    Q_CHECK(!w.failed);
    return bytes_of(payload, size);
}

void script_request(struct crash_run *run, raft_term term, const struct request *request)
{
    add_entry(run, term, true)->payload = encode(request);
    script_send(run, term, run->script->entry_count - 1, 0);
}

void script_entry(struct crash_run *run, raft_term term, size_t size)
{
    Q_CHECK(size <= VALUE_MAX);
    struct raft_entry *entry = add_entry(run, term, size > 0);
    if (size == 0) {
        return;
    }
    uint8_t value[VALUE_MAX];
    for (size_t i = 0; i < size; i++) {
        value[i] = (uint8_t)('a' + (i + run->script->entry_count) % 26);
    }
    char key[16];
    (void)snprintf(key, sizeof key, "%c%zu", "asl"[run->script->entry_count % 3],
                   run -> script -> entry_count % 2);
    const struct bytes args[] = {bytes_of_text(key), bytes_of(value, size)};
    /* Most operations are not idempotent, so that applying one twice shows. Some have a request
     * id. */
    static const enum op OPS[] = {OP_APPEND, OP_SET, OP_RPUSH};
    struct request request = {
        .op = OPS[run->script->entry_count % 3], .args = args, .arg_count = 2};
    char id[48];
    if (run->script->entry_count % 4 == 0) {
        (void)snprintf(id, sizeof id, "%llu-a%zu",
                       (unsigned long long)(entry->hlc >> HLC_COUNTER_BITS),
                       run->script->entry_count);
        request.request_id = bytes_of_text(id);
    }
    entry->payload = encode(&request);
}

size_t script_small_size(struct crash_run *run)
{
    return (size_t)prng_between(&run->prng, 8, 60);
}

void script_cut(struct crash_run *run, raft_index index)
{
    while (run->script->entry_count > index) {
        struct raft_entry *entry = &run->script->entries[--run->script->entry_count];
        heap_free((void *)(uintptr_t)entry->payload.data);
    }
}

raft_term script_term_of(const struct crash_run *run, raft_index index)
{
    return index == 0 ? 0 : run->script->entries[index - 1].term;
}

void script_commit(struct crash_run *run, raft_index commit)
{
    while (crash_chain_last(&run->script->chain) < commit) {
        crash_chain_append(&run->script->chain,
                           &run->script->entries[crash_chain_last(&run->script->chain)]);
    }
    ledger_committed(&rig_group(&run->rig)->ledger, commit, rig_at(&run->rig));
}

void script_post(struct crash_run *run,
                 node_id leader,
                 raft_term term,
                 raft_index prev,
                 raft_index last,
                 raft_index commit)
{
    script_commit(run, commit);
    const struct raft_message message = {.kind = RAFT_MSG_APPEND,
                                         .from = leader,
                                         .to = RIG_SELF,
                                         .term = term,
                                         .prev_index = prev,
                                         .prev_term = script_term_of(run, prev),
                                         .commit = commit,
                                         .entry_count = (uint32_t)(last - prev)};
    rig_send(&run->rig, &message, &run->script->entries[prev]);
}

void script_send(struct crash_run *run, raft_term term, raft_index prev, raft_index open)
{
    script_post(run, LEADER, term, prev, run->script->entry_count, run->script->entry_count - open);
    rig_run_until_idle(&run->rig);
}

void script_many(struct crash_run *run, raft_term term, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        script_entry(run, term, script_small_size(run));
        script_send(run, term, run->script->entry_count - 1, 1);
    }
}

void script_follow_from_boot(struct crash_run *run)
{
    if (!rig_start(&run->rig)) {
        return;
    }
    rig_boot(&run->rig);
    script_entry(run, 1, 0);
    script_send(run, 1, 0, 0);
}

void script_heartbeat(struct crash_run *run, node_id leader, raft_term term)
{
    const struct raft_message message = {
        .kind = RAFT_MSG_HEARTBEAT, .from = leader, .to = RIG_SELF, .term = term};
    rig_send(&run->rig, &message, NULL);
    rig_run_until_idle(&run->rig);
}

void script_expect(struct crash_run *run, bool is_true, const char *what)
{
    if (!is_true) {
        violation_report(&run->rig.violation, "workload", "%s", what);
    }
}

void script_expect_start(struct crash_run *run, raft_index index)
{
    const struct raft *raft = rig_raft(&run->rig);
    script_expect(run, raft != NULL && raft->log.start_index >= index, "the log has not moved on");
}

void script_expect_end(struct crash_run *run, raft_index index)
{
    const struct raft *raft = rig_raft(&run->rig);
    script_expect(run, raft != NULL && raft->log.last_index >= index, "entries have not arrived");
}

void script_expect_term(struct crash_run *run, raft_term term)
{
    const struct raft *raft = rig_raft(&run->rig);
    script_expect(run, raft != NULL && raft->hard.term == term, "the term is another one");
}

void script_begin(struct crash_run *run)
{
    run->first = rig_at(&run->rig);
}
