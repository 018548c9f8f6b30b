# Quorate's build: one static library per room (ARCHITECTURE.md), two programs, and the tests.
cmake_minimum_required(VERSION 3.25)
project(quorate VERSION 0.8.0 LANGUAGES C)
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "Quorate runs only on Linux; use the image (docs/guide/containers.md)")
endif()

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
  set(CMAKE_C_FLAGS_RELEASE -O2 CACHE STRING "" FORCE)
endif()

# The presets turn these two on.
option(QUORATE_TESTS "build unit tests and the simulator's tests" OFF)
option(QUORATE_WERROR "treat warnings as errors" OFF)
set(QUORATE_LIBDIR lib CACHE STRING "where libquorate is installed, below the prefix")
option(QUORATE_PLANTS "compile the planted bugs in (never in a release binary)" OFF)
option(QUORATE_FUZZ "build the libFuzzer targets (clang only)" OFF)
set(QUORATE_SANITIZE "" CACHE STRING "sanitizers, e.g. address,undefined or thread")
option(QUORATE_COVERAGE "instrument for gcov" OFF)
option(QUORATE_LINE_TABLES_ONLY "no debug information for variables and types" OFF)
option(QUORATE_FAST_BUILD "line tables only, lld, and no optimisation outside hot code" OFF)

# The container image is built without the tests' sources (.dockerignore).
if(NOT EXISTS ${CMAKE_SOURCE_DIR}/tests)
  set(QUORATE_TESTS OFF)
endif()

# Each compiler release brings new warnings, which must not stop a user's build.
if(QUORATE_WERROR AND NOT "${CMAKE_C_COMPILER_ID} ${CMAKE_C_COMPILER_VERSION}" MATCHES
    "^(GNU 12|Clang 14)\\.")
  message(STATUS "Warnings are errors only with gcc 12 and clang 14")
  set(QUORATE_WERROR OFF)
endif()

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
endif()

include(scripts/libraries.cmake)

# Every target of ours gets these; code from elsewhere (llhttp) does not.
add_library(q_flags INTERFACE)
target_compile_definitions(q_flags INTERFACE _GNU_SOURCE QUORATE_VERSION="${PROJECT_VERSION}")
target_include_directories(q_flags INTERFACE ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/include)
target_compile_options(q_flags INTERFACE
  -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Wstrict-prototypes -Wmissing-prototypes
  -Wswitch-enum -Wundef -Wvla -Wcast-qual -Wwrite-strings $<$<BOOL:${QUORATE_WERROR}>:-Werror> -g
  -fno-omit-frame-pointer)
if(QUORATE_SANITIZE)
  target_compile_options(q_flags INTERFACE -fsanitize=${QUORATE_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(q_flags INTERFACE -fsanitize=${QUORATE_SANITIZE})
else()
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|amd64)$")
    set(branch_protection -fcf-protection)
  elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "^(aarch64|arm64)$")
    set(branch_protection -mbranch-protection=standard)
  endif()
  target_compile_options(q_flags INTERFACE
    -fstack-protector-strong -fstack-clash-protection ${branch_protection} -fPIE)
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    target_compile_options(q_flags INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
  endif()
  target_link_options(q_flags INTERFACE -pie -Wl,-z,relro,-z,now,-z,noexecstack)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND CMAKE_C_COMPILER_ID STREQUAL "GNU"
    AND CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|amd64)$")
  # GCC would clear and copy structs with `rep stos` and `rep movs`, which are slow to start.
  target_compile_options(q_flags INTERFACE -mstringop-strategy=libcall)
endif()
if(QUORATE_SANITIZE AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  # Instrumented code gets false positives from these; the release build keeps them.
  target_compile_options(q_flags INTERFACE -Wno-maybe-uninitialized -Wno-format-truncation)
endif()
if(QUORATE_FAST_BUILD)
  # Sanitizer reports need line tables only.
  target_compile_options(q_flags INTERFACE -g1)
  find_program(LLD ld.lld)
  if(LLD)
    target_link_options(q_flags INTERFACE -fuse-ld=lld -no-pie
      LINKER:--threads=1,-O0,--build-id=none)
  endif()
elseif(QUORATE_LINE_TABLES_ONLY)
  # The code is the same, and compiles a fifth faster.
  target_compile_options(q_flags INTERFACE -g1)
endif()
if(QUORATE_SANITIZE MATCHES "undefined" AND "$ENV{QUORATE_UBSAN_TRAPS}")
  # The same checks without their messages, which are nearly half of each test program. ASan
  # reports the line of the trap.
  target_compile_options(q_flags INTERFACE -fsanitize-undefined-trap-on-error)
endif()
if(QUORATE_COVERAGE)
  target_compile_options(q_flags INTERFACE --coverage)
  target_link_options(q_flags INTERFACE --coverage)
endif()
if(QUORATE_PLANTS)
  target_compile_definitions(q_flags INTERFACE QUORATE_PLANTS=1)
endif()

# plant(LIST): each source that has a patch in tests/mutants is replaced by a patched copy.
function(plant list)
  file(GLOB_RECURSE patches CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/mutants/*.patch)
  set(result)
  foreach(source IN LISTS ${list})
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR}/src ${source})
    set(patch ${CMAKE_SOURCE_DIR}/tests/mutants/${path}.patch)
    if(patch IN_LIST patches)
      set(copy ${CMAKE_BINARY_DIR}/src/${path})
      add_custom_command(OUTPUT ${copy} DEPENDS ${source} ${patch} VERBATIM
        COMMAND patch --silent --batch --forward --fuzz=0 --output ${copy} ${source} ${patch})
      set_source_files_properties(${copy} PROPERTIES COMPILE_OPTIONS "-include;base/plant.h")
      set(source ${copy})
    endif()
    list(APPEND result ${source})
  endforeach()
  set(${list} ${result} PARENT_SCOPE)
endfunction()

# room(NAME DIRECTORY...): a static library of all .c files below the directories.
function(room name)
  set(sources)
  foreach(directory IN LISTS ARGN)
    file(GLOB_RECURSE found CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${directory}/*.c)
    list(APPEND sources ${found})
  endforeach()
  if(NOT sources)
    file(WRITE ${CMAKE_BINARY_DIR}/empty_${name}.c "typedef int empty_translation_unit;\n")
    set(sources ${CMAKE_BINARY_DIR}/empty_${name}.c)
  endif()
  if(QUORATE_PLANTS)
    plant(sources)
  endif()
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC q_flags)
endfunction()

# split(FROM NAME REGEX): moves the sources that match into a library of their own, which FROM uses.
function(split from name regex)
  get_target_property(kept ${from} SOURCES)
  set(moved ${kept})
  list(FILTER moved INCLUDE REGEX ${regex})
  list(FILTER kept EXCLUDE REGEX ${regex})
  set_target_properties(${from} PROPERTIES SOURCES "${kept}")
  add_library(${name} STATIC ${moved})
  target_link_libraries(${from} PUBLIC ${name})
endfunction()

# cold(TARGET...): code that takes longer to optimise than the tests spend running it.
function(cold)
  if(QUORATE_FAST_BUILD)
    foreach(target IN LISTS ARGN)
      target_compile_options(${target} PRIVATE -O0)
    endforeach()
  endif()
endfunction()

room(q_base src/base)
target_link_libraries(q_base PUBLIC ${SSL_LIBRARIES} ${SODIUM_LIBRARIES})
room(q_core src/core)
target_link_libraries(q_core PUBLIC q_base)
room(q_wire src/wire src/compat/*/wire)
target_link_libraries(q_wire PUBLIC q_base llhttp ${LZF_LIBRARIES})
set_source_files_properties(src/wire/rdb/read.c PROPERTIES
  INCLUDE_DIRECTORIES "${LZF_HEADERS}")
room(q_store src/store)
target_link_libraries(q_store PUBLIC q_base ${ROCKSDB_LIBRARIES} Threads::Threads)
room(q_db src/db)
target_link_libraries(q_db PUBLIC q_core q_store q_wire q_base ${lua} ${LZ4_LIBRARIES} m)
# Replicas on different processors must compute the same positions and distances.
file(GLOB geo_sources ${CMAKE_SOURCE_DIR}/src/db/types/geo/*.c)
set_source_files_properties(${geo_sources} PROPERTIES COMPILE_OPTIONS -ffp-contract=off)
room(q_node src/node src/compat/*/node)
target_link_libraries(q_node PUBLIC q_db q_core q_store q_base ${LZ4_LIBRARIES})
room(q_front src/front src/compat/*/front)
target_link_libraries(q_front PUBLIC q_node q_wire ${JANSSON_LIBRARIES})
# Served at /openapi.json.
set(openapi ${CMAKE_SOURCE_DIR}/docs/reference/openapi/native.json)
set(openapi_header ${CMAKE_BINARY_DIR}/generated/front/openapi_native.h)
add_custom_command(OUTPUT ${openapi_header}
  COMMAND ${CMAKE_COMMAND} -DINPUT=${openapi} -DOUTPUT=${openapi_header} -DNAME=openapi_native
    -P ${CMAKE_SOURCE_DIR}/scripts/embed.cmake
  DEPENDS ${openapi} ${CMAKE_SOURCE_DIR}/scripts/embed.cmake VERBATIM)
target_sources(q_front PRIVATE ${openapi_header})
target_include_directories(q_front PRIVATE ${CMAKE_BINARY_DIR}/generated)
room(q_tls src/tls)
target_link_libraries(q_tls PUBLIC q_base ${SSL_LIBRARIES})
room(q_net src/net)
target_link_libraries(q_net PUBLIC q_tls q_wire q_base ${UV_LIBRARIES} Threads::Threads)
split(q_net q_greeting "/net/peer/(greeting|secret)[.]c$")
target_link_libraries(q_greeting PUBLIC q_wire q_base)
room(q_cli src/cli src/compat/*/cli)
target_link_libraries(q_cli PUBLIC q_client q_db q_wire q_base
  ${JANSSON_LIBRARIES} ${EDIT_LIBRARIES} m)
target_link_libraries(q_cli PUBLIC ${EXPAT_LIBRARIES})
room(q_client src/client)
target_link_libraries(q_client PUBLIC q_tls q_db q_wire q_core q_base)
room(q_simlib sim)
get_target_property(sim_sources q_simlib SOURCES)
list(FILTER sim_sources EXCLUDE REGEX "/sim/main\\.c$")
if(sim_sources)
  set_target_properties(q_simlib PROPERTIES SOURCES "${sim_sources}")
endif()
target_include_directories(q_simlib PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(q_simlib PUBLIC q_front q_node q_store q_wire q_core q_base m)
# The simulator counts its heap (sim/audit/heap_count.h).
target_link_options(q_simlib INTERFACE LINKER:-u,__wrap_heap_alloc
  LINKER:--wrap=heap_alloc,--wrap=heap_alloc_raw,--wrap=heap_realloc,--wrap=heap_free)

# The server is a library too (all but main.c), so that unit tests reach its parts.
room(q_server src/server src/compat/*/server)
get_target_property(server_sources q_server SOURCES)
list(FILTER server_sources EXCLUDE REGEX "/src/server/main\\.c$")
if(server_sources)
  set_target_properties(q_server PROPERTIES SOURCES "${server_sources}")
endif()
target_link_libraries(q_server PUBLIC q_net q_front q_cli q_store)
# The simulator runs the gate too.
split(q_server q_gate "/server/gate/")
target_link_libraries(q_gate PUBLIC q_greeting q_front)
target_link_libraries(q_simlib PUBLIC q_gate)
include(scripts/console.cmake)
cold(q_front q_net q_cli q_client q_server q_gate)
include(scripts/lto.cmake)
if(EXISTS ${CMAKE_SOURCE_DIR}/src/server/main.c)
  add_executable(quorate src/server/main.c)
  target_link_libraries(quorate PRIVATE q_server)
  if(NOT QUORATE_SANITIZE)
    target_link_libraries(quorate PRIVATE ${allocator})
  endif()
  install(TARGETS quorate RUNTIME DESTINATION bin COMPONENT program)
  include(scripts/install_manual.cmake)
  include(scripts/install_service.cmake)
endif()
if(NOT QUORATE_SANITIZE AND NOT QUORATE_COVERAGE)
  include(scripts/client_library.cmake)
endif()
if(EXISTS ${CMAKE_SOURCE_DIR}/sim/main.c)
  # What commit it is of goes into its reports. Looked up in every build, written on a change.
  set(commit_header ${CMAKE_BINARY_DIR}/generated/sim/build_commit.h)
  set(commit_command ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DOUTPUT=${commit_header}
    -P ${CMAKE_SOURCE_DIR}/scripts/build_commit.cmake)
  execute_process(COMMAND ${commit_command} COMMAND_ERROR_IS_FATAL ANY)
  add_custom_target(build_commit COMMAND ${commit_command} BYPRODUCTS ${commit_header} VERBATIM)
  add_executable(quorate-sim sim/main.c)
  add_dependencies(quorate-sim build_commit)
  target_include_directories(quorate-sim PRIVATE ${CMAKE_BINARY_DIR}/generated)
  target_link_libraries(quorate-sim PRIVATE q_simlib)
  if(NOT QUORATE_SANITIZE)
    target_link_libraries(quorate-sim PRIVATE ${allocator})
  endif()
  if(QUORATE_TESTS AND NOT QUORATE_PLANTS AND NOT QUORATE_SANITIZE)
    # The simulator with the plants of a few files (SAMPLE in scripts/sim_plants.py). These objects
    # take the place of the libraries' own, so it needs no second build.
    set(sample core/raft/election.c core/raft/replication.c store/wal/device.c
      db/machine/request_ids/ids.c node/router/forward/retry.c)
    list(TRANSFORM sample PREPEND ${CMAKE_SOURCE_DIR}/src/)
    plant(sample)
    add_executable(quorate-sim-sample EXCLUDE_FROM_ALL
      sim/main.c sim/run/arguments.c src/base/plant.c ${sample})
    add_dependencies(quorate-sim-sample build_commit)
    # The lint and the link checks take their objects from the compilation database.
    set_target_properties(quorate-sim-sample PROPERTIES EXPORT_COMPILE_COMMANDS OFF)
    target_compile_definitions(quorate-sim-sample PRIVATE QUORATE_PLANTS=1)
    target_include_directories(quorate-sim-sample PRIVATE ${CMAKE_BINARY_DIR}/generated)
    target_link_libraries(quorate-sim-sample PRIVATE q_simlib ${allocator})
  endif()
endif()

if(QUORATE_TESTS OR QUORATE_FUZZ)
  # What several tests share.
  room(q_harness tests/harness)
  target_include_directories(q_harness PUBLIC ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/tests)
  target_link_libraries(q_harness PUBLIC q_node q_store q_wire cmocka)
endif()

if(QUORATE_TESTS)
  enable_testing()
  include(scripts/unit_tests.cmake)
  add_custom_target(tools COMMENT "the programs the end-to-end tests use")
  # Programs the end-to-end tests use, such as load generators and checkers.
  file(GLOB tool_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/chaos/*.c
    ${CMAKE_SOURCE_DIR}/tests/e2e/helpers/*.c ${CMAKE_SOURCE_DIR}/tests/bench/*.c)
  foreach(source IN LISTS tool_sources)
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tools)
    if(name MATCHES "^(loadgen|(template|http|ring|client)_load|floor|delay_relay|object_tool)$")
      # They measure or use threads, so they go without the simulator's counting heap.
      target_link_libraries(${name} PRIVATE q_server)
    else()
      target_link_libraries(${name} PRIVATE q_harness q_simlib q_net q_wire m)
    endif()
    add_dependencies(tools ${name})
  endforeach()
endif()

if(QUORATE_FUZZ)
  file(GLOB fuzz_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/fuzz/*_fuzz.c)
  foreach(source IN LISTS fuzz_sources)
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/fuzz)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_libraries(${name} PRIVATE q_harness q_simlib q_front q_net q_cli q_client)
  endforeach()
endif()
