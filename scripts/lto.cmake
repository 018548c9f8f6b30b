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
    base/os/buf.c base/os/clock.c base/os/heap.c
    core/cluster/map.c core/cluster/placement.c core/cluster/slot.c core/hlc/hlc.c
    core/leaderless/token.c core/raft/log.c core/raft/raft.c core/raft/read_index.c
    wire/resp.c
    store/disk_speed.c store/memtable.c store/row_*.c store/table.c store/wal.c store/wal_format.c
    store/wal_index.c
    db/command.c db/key_spec.c db/parse.c db/reply.c db/reply_outcome.c db/request.c
    db/transaction.c
    db/machine/expiry.c db/machine/keys.c db/machine/layout.c db/machine/machine.c
    db/machine/notify.c db/machine/overlay.c db/machine/prefetch.c db/machine/shard_time.c
    db/types/strings.c db/types/string_value.c
    node/context/payload.c node/context/view.c node/peer/cluster_clock.c node/peer/upgrade.c
    node/replica/applying.c node/replica/changes.c node/replica/groups.c node/replica/outcomes.c
    node/replica/replica.c node/replica/shard_clock.c
    node/request/admission.c node/request/answering.c node/request/attached_reads.c
    node/request/causality.c node/request/counting.c node/request/elsewhere.c
    node/request/fetching.c node/request/forwarding.c node/request/keyspaces.c
    node/request/leasing.c node/request/pipeline*.c node/request/reading.c
    node/request/request_body.c node/request/request_state.c node/request/requests.c
    node/request/resolver.c node/request/scripting.c
    front/command_stats.c front/failover.c front/fair_share.c front/metrics.c front/request_level.c
    front/session.c front/acl/audit.c
    front/resp/resp_blocking.c front/resp/resp_causal.c front/resp/resp_deferred.c
    front/resp/resp_isolation.c front/resp/resp_observe.c front/resp/resp_options.c
    front/resp/resp_prepare.c front/resp/resp_print.c front/resp/resp_publish.c
    front/resp/resp_scripts.c front/resp/resp_session.c front/resp/resp_slots.c
    front/resp/resp_slow.c front/resp/resp_wait.c front/resp/swap_gate.c)
  list(TRANSFORM patterns PREPEND ${CMAKE_SOURCE_DIR}/src/)
  file(GLOB sources CONFIGURE_DEPENDS ${patterns})
  set(is_static_library "$<STREQUAL:$<TARGET_PROPERTY:TYPE>,STATIC_LIBRARY>")
  set(options -flto -ffat-lto-objects
    --param=max-inline-insns-auto=40 --param=inline-unit-growth=150)
  set_property(SOURCE ${sources} APPEND PROPERTY COMPILE_OPTIONS
    "$<${is_static_library}:${options}>")
  set(is_quorate "$<STREQUAL:$<TARGET_PROPERTY:NAME>,quorate>")
  target_link_options(q_flags INTERFACE "$<IF:${is_quorate},-flto=auto,-fno-lto>")
endif()
