# Link-time optimisation of the request path in `quorate`.
#
# A command passes through some 200 small functions in several libraries. Only the files below are
# optimised together, because the whole program would take minutes to link. Their objects
# also hold ordinary code, which every other executable uses.
option(QUORATE_LTO "optimise the request path of quorate at link time (gcc, release builds)" ON)

if(QUORATE_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE STREQUAL "Release"
    AND NOT QUORATE_PLANTS)
  set(patterns
    base/budget.c base/bytes.c base/hash.c base/histogram.c
    base/os/buf.c base/os/clock.c base/os/hash_table.c base/os/heap.c
    core/cluster/map.c core/cluster/placement.c core/cluster/slot.c core/hlc/hlc.c
    core/leaderless/token.c core/raft/log.c core/raft/raft.c core/raft/read_index.c
    wire/resp.c
    store/memtable.c store/row_*.c store/table.c store/table_get.c store/wal.c
    store/wal_format.c store/wal_index.c
    db/command.c db/key_spec.c db/parse.c db/reply.c db/reply_outcome.c db/request.c
    db/transaction.c
    db/machine/expiry.c db/machine/handover.c db/machine/keys.c db/machine/layout.c
    db/machine/machine.c
    db/machine/notify.c db/machine/overlay.c db/machine/prefetch.c db/machine/shard_time.c
    db/types/strings.c db/types/string_value.c
    node/events.c node/context/context.c
    node/context/payload.c node/context/view.c node/links/cluster_clock.c node/links/upgrade.c
    core/leaderless/holders.c core/leaderless/write_round.c node/leaderless/shards.c
    node/leaderless/rounds/round_write.c node/links/peer_health.c node/links/peers.c
    node/raft/applying.c node/raft/changes.c node/raft/groups.c node/raft/outcomes.c
    node/raft/disk_intake.c node/raft/disk_space.c
    node/raft/maintenance.c node/router/blocking/blocking.c
    node/raft/replica.c node/raft/shard_clock.c node/raft/snapshot_receive.c
    node/raft/recent_messages.c
    node/router/admission.c node/router/answering.c node/router/attached_reads.c
    node/router/causality.c node/router/counting.c node/router/elsewhere.c
    node/router/expiring.c node/router/fetching.c node/router/forwarding.c node/router/keyspaces.c
    node/router/large_replies.c node/links/pieces.c
    node/router/leasing.c node/router/pipeline*.c node/router/reading.c
    node/router/request_body.c node/router/request_state.c node/router/requests.c
    node/router/raft_*.c node/router/resolver.c node/router/routing.c node/router/scripting.c
    front/command_stats.c front/failover.c front/fair_share.c front/metrics.c front/request_level.c
    front/session.c front/acl/audit.c front/acl/category.c front/acl/directory.c
    front/acl/resp_access.c front/acl/resp_permission.c db/access_rules.c db/key_access.c
    front/resp/resp_blocking.c front/resp/resp_causal.c front/resp/resp_deferred.c
    front/resp/resp_dispatch.c
    front/resp/resp_isolation.c front/resp/resp_observe.c front/resp/resp_options.c
    front/resp/resp_prepare.c front/resp/resp_print.c front/resp/resp_publish.c
    front/resp/resp_scripts.c front/resp/resp_session.c front/resp/reply_queue.c
    front/commands.c front/resp/resp_redirect.c front/resp/resp_select.c
    front/resp/resp_slow.c front/resp/resp_subscribe.c front/resp/resp_transfer.c
    front/resp/resp_wait.c front/resp/swap_gate.c
    # A turn of the loop, and the messages of Raft.
    core/raft/collect.c core/raft/configuration.c core/raft/membership.c core/raft/message.c
    core/raft/progress.c core/raft/transfer.c wire/duplex.c wire/frame.c
    node/background/bulk_scan.c node/memory_turn.c node/raft/follower_lag.c
    node/dispatch.c node/turn.c node/links/peer_message.c node/links/send.c
    node/control/membership/epoch_fence.c node/control/membership/policy.c
    node/raft/gathering.c node/raft/linger.c node/raft/raft_batch.c node/raft/schedule.c
    net/connection.c net/connection_output.c net/loop.c net/peer_link.c net/read_ahead.c
    # Leaderless rounds.
    core/leaderless/past_round.c core/leaderless/record.c core/leaderless/vector.c
    node/leaderless/rounds/round_past.c node/leaderless/rounds/rounds.c
    # Scripts.
    db/script/arena.c db/script/calls.c db/script/convert.c db/script/redis_api.c
    db/script/sandbox.c db/script/cache.c db/script/evaluate.c db/script/rights.c db/computed.c
    db/effects.c db/machine/layered.c node/raft/speculation.c node/router/script_texts.c
    # Collections.
    db/collection/collection.c db/collection/page*.c db/collection/tree_*.c
    db/types/fields.c db/types/list_store.c db/types/zset.c db/types/hashes.c db/types/lists.c
    db/types/sets.c db/types/zset_members.c db/types/field_expiry.c db/types/type.c)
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
