# Link-time optimisation of the request path in `quorate`.
#
# A command passes through some 200 small functions in several libraries. Only the files below are
# optimised together, because the whole program would take minutes to link. Their objects
# also hold ordinary code, which every other executable uses.
option(QUORATE_LTO "optimise the request path of quorate at link time (gcc, release builds)" ON)

if(QUORATE_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE STREQUAL "Release"
    AND NOT QUORATE_PLANTS)
  set(patterns
    base/bytes.c base/hash.c base/histogram.c base/os/buf.c base/os/clock.c base/os/hash_table.c
    base/os/heap.c base/resources/budget.c
    core/cluster/map.c core/cluster/placement.c core/cluster/slot.c core/hlc/hlc.c
    core/leaderless/holders.c core/leaderless/rounds/write_round.c core/leaderless/token.c
    core/raft/log.c core/raft/raft.c core/raft/read_index.c
    db/command.c db/keys/access_rules.c db/keys/key_access.c db/keys/key_spec.c db/machine/expiry.c
    db/machine/keys.c db/machine/layers/overlay.c db/machine/layout.c db/machine/machine.c
    db/machine/migration/slot_ownership.c db/machine/no_effect.c db/machine/notify.c
    db/machine/prefetch.c
    db/machine/shard_time.c db/parse.c db/reply.c db/reply_outcome.c db/request.c db/transaction.c
    db/types/string/string_value.c db/types/string/strings.c
    front/acl/audit.c front/acl/category.c front/acl/directory.c front/acl/resp_access.c
    front/acl/resp_permission.c front/commands.c front/request_level.c front/resp/blocking.c
    front/resp/causal.c front/resp/cluster/isolation.c front/resp/cluster/redirect.c
    front/resp/commands/publish.c front/resp/commands/select.c front/resp/commands/subscribe.c
    front/resp/commands/swap_gate.c front/resp/commands/wait.c
    front/resp/deferred.c front/resp/dispatch.c front/resp/observe.c front/resp/options.c
    front/resp/prepare.c front/resp/print.c front/resp/reply_queue.c front/resp/scripts/scripts.c
    front/resp/session.c front/resp/slow_commands.c front/session/failover.c
    front/session/fair_share.c front/session/session.c front/stats/command_stats.c
    front/stats/metrics.c
    node/context/context.c node/context/payload.c node/context/view.c node/events.c
    node/groups/changes.c node/groups/disk_admission.c node/groups/disk_space.c
    node/groups/groups.c node/leaderless/holders.c node/leaderless/rounds/round_write.c
    node/leaderless/shards.c
    node/links/cluster_clock.c node/links/peer_health.c node/links/peers.c node/links/pieces.c
    node/links/upgrade.c node/raft/apply/apply.c node/raft/apply/layout_migration.c
    node/raft/apply/recent_messages.c node/raft/apply/reply_cache.c node/raft/driver/effects.c
    node/raft/driver/messages.c node/raft/eviction/eviction.c node/raft/replica.c
    node/raft/shard_clock.c node/raft/snapshot/receive.c node/router/blocking/blocking.c
    node/router/lifecycle.c node/router/dispatch/redirect.c node/router/dispatch/routing.c
    node/router/dispatch/submit.c node/router/engine/*.c node/router/forward/forwarding.c
    node/router/forward/large_replies.c node/router/forward/outcome_lookup.c
    node/router/forward/retry.c node/router/key_stats/hit_counts.c
    node/router/read/async_read.c node/router/read/time_tick.c
    node/router/request/admission.c node/router/request/attached_reads.c
    node/router/request/causality.c node/router/request/completion.c node/router/request/deadlines.c
    node/router/request/dispatch_queue.c
    node/router/request/keyspaces.c node/router/request/moved_keys.c node/router/request/origin.c
    node/router/request/pipeline*.c node/router/request/request_body.c
    node/router/request/request_state.c node/router/request/requests.c node/router/request/results.c
    node/router/scan/key_count.c node/router/scripts/script_host.c
    node/router/scripts/scripting.c node/router/write/*.c
    store/cache/memtable.c store/cache/row_*.c store/cache/write_cache.c
    store/cache/write_cache_get.c store/cache/write_cache_memory.c
    store/wal/format.c store/wal/index.c store/wal/wal.c
    wire/resp.c
    # A turn of the loop, and the messages of Raft.
    core/raft/collect.c core/raft/configuration.c core/raft/membership.c core/raft/message.c
    core/raft/progress.c core/raft/transfer.c
    net/listener/connection.c net/listener/connection_output.c net/listener/read_ahead.c net/loop.c
    net/peer/peer_link.c
    net/peer/peer_carrier.c
    net/peer/greeting.c
    node/background/bulk_scan.c node/control/membership/epoch_fence.c
    node/control/membership/policy.c node/dispatch.c node/links/peer_message.c node/links/send.c
    node/memory_turn.c node/groups/follower_lag.c node/raft/log/append_batching.c
    node/raft/log/group_commit.c node/raft/raft_batch.c node/raft/driver/schedule.c
    node/raft/driver/disk_watch.c node/turn.c
    wire/duplex.c wire/frame.c
    # Leaderless rounds.
    core/leaderless/clock/*.c core/leaderless/deps.c core/leaderless/digest.c
    core/leaderless/leaderless.c core/leaderless/origin_stream.c core/leaderless/record.c
    core/leaderless/rounds/query_phase.c core/leaderless/vector.c core/leaderless/version.c
    db/machine/versions.c node/leaderless/rounds/engine.c node/leaderless/rounds/round_digest.c
    node/leaderless/rounds/round_query.c node/leaderless/rounds/round_read.c
    node/leaderless/rounds/round_reply.c node/leaderless/rounds/rounds.c
    node/leaderless/rounds/write_ops.c node/leaderless/time/clock_driver.c
    # Leaderless logs and streams.
    node/leaderless/replication/replica_answers.c node/leaderless/replication/stream_batching.c
    node/leaderless/storage/conflicts.c node/leaderless/storage/crdt_store.c
    node/leaderless/storage/log_*.c node/leaderless/storage/replica_log.c
    # Scripts.
    db/machine/layers/layered_engine.c db/script/cache.c db/script/calls.c db/script/computed.c
    db/script/effects.c db/script/evaluate.c db/script/lua/arena.c db/script/lua/convert.c
    db/script/lua/redis_api.c db/script/lua/sandbox.c db/script/rights.c
    node/raft/apply/speculation.c node/router/scripts/script_texts.c
    # Collections.
    db/collection/collection.c db/collection/page*.c db/collection/tree_*.c
    db/types/fields/fields.c db/types/hash/field_expiry.c db/types/hash/hashes.c
    db/types/list/list_store.c db/types/list/lists.c db/types/set/sets.c db/types/type.c
    db/types/zset/members.c db/types/zset/zset.c)
  list(TRANSFORM patterns PREPEND ${CMAKE_SOURCE_DIR}/src/)
  file(GLOB sources CONFIGURE_DEPENDS ${patterns})
  set(is_static_library "$<STREQUAL:$<TARGET_PROPERTY:TYPE>,STATIC_LIBRARY>")
  # GCC guesses that code behind many tests is cold, and would optimise it for size.
  set(all_is_hot --param=hot-bb-frequency-fraction=1000000000)
  # Without frame pointers, perf needs `--call-graph dwarf` for the callers of these functions.
  set(options -flto -ffat-lto-objects ${all_is_hot} -fomit-frame-pointer
    --param=max-inline-insns-auto=40 --param=inline-unit-growth=150)
  set_property(SOURCE ${sources} APPEND PROPERTY COMPILE_OPTIONS
    "$<${is_static_library}:${options}>")
  set(is_quorate "$<STREQUAL:$<TARGET_PROPERTY:NAME>,quorate>")
  target_link_options(q_flags INTERFACE "$<IF:${is_quorate},-flto=auto,-fno-lto>"
    "$<${is_quorate}:${all_is_hot}>")
endif()
