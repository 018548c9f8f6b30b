# Adds the web console's files to q_server, as a generated C source.

option(QUORATE_CONSOLE "embed the web console; needs Node.js, and npm's registry once" ON)
if(DEFINED ENV{QUORATE_CONSOLE})
  set(QUORATE_CONSOLE $ENV{QUORATE_CONSOLE})
endif()

if(QUORATE_CONSOLE)
  set(console_source ${CMAKE_BINARY_DIR}/generated/console_files.c)
  file(GLOB_RECURSE console_inputs CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/console/src/*)
  add_custom_command(OUTPUT ${console_source}
    COMMAND ${CMAKE_SOURCE_DIR}/scripts/console.sh bundle ${console_source}
    DEPENDS ${console_inputs} ${CMAKE_SOURCE_DIR}/console/embed.js
      ${CMAKE_SOURCE_DIR}/console/package-lock.json ${CMAKE_SOURCE_DIR}/console/tsconfig.json
    COMMENT "Bundling the web console" VERBATIM)
else()
  set(console_source ${CMAKE_BINARY_DIR}/generated/no_console_files.c)
  file(CONFIGURE OUTPUT ${console_source} CONTENT
    "#include \"server/console_files.h\"\nconst struct console_file console_files[] = {{0}};\n")
endif()
target_sources(q_server PRIVATE ${console_source})
