# The unit tests: tests/{unit,wire,scenario}/**/*_test.c, and each fuzz target over its kept inputs.
#
# tests/unit/a/b_test.c has the name unit_a_b. It is compiled once, and linked into tests_a with the
# other tests of its layer, unless tests/standalone.txt names it. The target test_unit_a_b links it
# alone, which is quicker for one test. scripts/unit_programs.py derives the same names.
add_custom_target(unit_tests COMMENT "the programs that hold all unit tests")

set(standalone_list ${CMAKE_SOURCE_DIR}/tests/standalone.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${standalone_list})
file(STRINGS ${standalone_list} standalone REGEX "^[^#]")
list(JOIN standalone "|" standalone)

function(test_program target)
  add_executable(${target} ${ARGN})
  set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_link_libraries(${target} PRIVATE q_harness q_simlib q_server)
endfunction()

function(check_test_symbols target)
  add_custom_command(TARGET ${target} PRE_LINK COMMAND_EXPAND_LISTS VERBATIM
    COMMAND ${CMAKE_SOURCE_DIR}/scripts/check_test_symbols.sh
      "$<TARGET_PROPERTY:${target},SOURCES>")
endfunction()

# unit_test(NAME SOURCE...): the objects NAME_objects, and their two programs.
function(unit_test name)
  add_library(${name}_objects OBJECT ${ARGN})
  target_compile_definitions(${name}_objects PRIVATE TEST_NAME="${name}")
  target_link_libraries(${name}_objects PRIVATE q_harness)
  set(objects $<TARGET_OBJECTS:${name}_objects>)
  test_program(test_${name} ${objects})

  set(program test_${name})
  if(name MATCHES "out_of_memory$")
    target_link_options(${program} PRIVATE LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc)
  elseif(name MATCHES "lua_mismatch$")
    target_link_options(${program} PRIVATE LINKER:--wrap=lua_getallocf,--wrap=lua_createtable)
  endif()
  if(NOT name MATCHES "^(${standalone})")
    set_target_properties(test_${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    check_test_symbols(test_${name})
    string(REGEX MATCH "^(unit_)?([^_]+)" layer ${name})
    set(program tests_${CMAKE_MATCH_2})
    if(NOT TARGET ${program})
      test_program(${program})
      check_test_symbols(${program})
    endif()
    target_sources(${program} PRIVATE ${objects})
  endif()
  add_dependencies(unit_tests ${program})
  add_test(NAME ${name} COMMAND ${program} ${name})
endfunction()

file(GLOB_RECURSE test_sources CONFIGURE_DEPENDS
  ${CMAKE_SOURCE_DIR}/tests/unit/*_test.c ${CMAKE_SOURCE_DIR}/tests/wire/*_test.c
  ${CMAKE_SOURCE_DIR}/tests/scenario/*_test.c)
foreach(source IN LISTS test_sources)
  file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR}/tests ${source})
  string(REGEX REPLACE "_test\\.c$" "" name ${path})
  string(REGEX REPLACE "[/.]" "_" name ${name})
  unit_test(${name} ${source})
  target_compile_definitions(${name}_objects PRIVATE TEST_SOURCE_DIR="${CMAKE_SOURCE_DIR}/tests")
  # Optimising a test takes longer than running it, unless it spends its time in its own generators.
  if(NOT name MATCHES "random|linear")
    set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS -O0 -U_FORTIFY_SOURCE)
  endif()
endforeach()

# What a fuzzer found once stays found, and a target that no longer builds is seen before the fuzzer
# needs it.
file(GLOB fuzz_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/fuzz/*_fuzz.c)
foreach(source IN LISTS fuzz_sources)
  string(REGEX REPLACE ".*/(.*)_fuzz\\.c$" "\\1" corpus ${source})
  unit_test(fuzz_${corpus} ${source} ${CMAKE_SOURCE_DIR}/tests/fuzz/kept_inputs.c)
  target_compile_definitions(fuzz_${corpus}_objects PRIVATE
    LLVMFuzzerTestOneInput=fuzz_target_${corpus}
    KEPT_INPUTS="${CMAKE_SOURCE_DIR}/tests/fuzz/corpus/${corpus}")
endforeach()
