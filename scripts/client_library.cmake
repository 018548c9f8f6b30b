# libquorate, the C client, as other programs use it: a shared and a static library with the symbols
# of include/quorate and no other, a file for pkg-config, and the headers.
#
# It is made of the room src/client and of the few files of others that it needs; nothing in it ends
# a process. Its objects are position-independent, with all symbols hidden. Those of src/client and
# src/tls are compiled once, and serve `quorate` too.
set(shared_options -fPIC -fvisibility=hidden -ffunction-sections -fdata-sections)
foreach(room q_client q_tls)
  get_target_property(room_sources ${room} SOURCES)
  set_property(SOURCE ${room_sources} APPEND PROPERTY COMPILE_OPTIONS ${shared_options})
endforeach()
add_library(client_objects OBJECT
  src/base/bytes.c src/base/text/glob.c src/base/os/clock.c src/base/os/heap_try.c
  src/core/cluster/slot.c src/db/command.c src/db/command_options.c src/db/keys/key_spec.c
  src/wire/resp_reply.c)
# clang-tidy looks at each file once: twice, it takes its own leftovers for mistakes.
set_target_properties(client_objects PROPERTIES EXPORT_COMPILE_COMMANDS OFF)
get_target_property(client_options q_flags INTERFACE_COMPILE_OPTIONS)
list(REMOVE_ITEM client_options -fPIE)
target_compile_options(client_objects PRIVATE ${client_options} ${shared_options})
target_compile_definitions(client_objects PRIVATE _GNU_SOURCE)
target_include_directories(client_objects PRIVATE
  ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/include)

set(objects
  "$<TARGET_OBJECTS:q_client>;$<TARGET_OBJECTS:q_tls>;$<TARGET_OBJECTS:client_objects>")

# The SONAME stays that of the first release: programs linked to it run with every later one.
add_library(libquorate_shared SHARED ${objects})
set_target_properties(libquorate_shared PROPERTIES OUTPUT_NAME quorate LINKER_LANGUAGE C
  VERSION ${PROJECT_VERSION} SOVERSION 0.1)
target_link_libraries(libquorate_shared PRIVATE ${SSL_LIBRARIES})
target_link_options(libquorate_shared PRIVATE
  LINKER:--gc-sections,--no-undefined,-z,relro,-z,now,-z,noexecstack)

# Two objects, whose inner names are local: they cannot clash with those of a program. The one with
# quorate_set_tls is linked only into programs that call it, so the others need no OpenSSL.
set(of_tls "src/tls/[a-z_]+[.]c|_tls[.]c")
set(client_archive ${CMAKE_BINARY_DIR}/libquorate.a)
add_custom_command(OUTPUT ${client_archive}
  COMMAND ${CMAKE_LINKER} -r --gc-sections --gc-keep-exported -o libquorate.o
    "$<FILTER:${objects},EXCLUDE,${of_tls}>"
  COMMAND ${CMAKE_LINKER} -r --gc-sections --gc-keep-exported -o libquorate_tls.o
    "$<FILTER:${objects},INCLUDE,${of_tls}|/(transport|heap_try)[.]c>"
  COMMAND ${CMAKE_OBJCOPY} --localize-hidden libquorate.o
  COMMAND ${CMAKE_OBJCOPY} --localize-hidden libquorate_tls.o
  COMMAND ${CMAKE_COMMAND} -E rm -f ${client_archive}
  COMMAND ${CMAKE_AR} rcs ${client_archive} libquorate.o libquorate_tls.o
  DEPENDS q_client q_tls client_objects ${objects}
  WORKING_DIRECTORY ${CMAKE_BINARY_DIR} COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(libquorate ALL DEPENDS libquorate_shared ${client_archive})

# It finds the rest from where it is itself, so a tree that was installed may be moved.
string(REGEX REPLACE "[^/]+" ".." to_prefix ${QUORATE_LIBDIR}/pkgconfig)
file(WRITE ${CMAKE_BINARY_DIR}/libquorate.pc "prefix=\${pcfiledir}/${to_prefix}
libdir=\${prefix}/${QUORATE_LIBDIR}
includedir=\${prefix}/include

Name: libquorate
Description: C client of Quorate, a replicated key-value store
Version: ${PROJECT_VERSION}
Cflags: -I\${includedir}
Libs: -L\${libdir} -lquorate
Libs.private: -lssl -lcrypto
")

install(TARGETS libquorate_shared LIBRARY DESTINATION ${QUORATE_LIBDIR} COMPONENT library
  NAMELINK_COMPONENT library)
install(FILES ${client_archive} DESTINATION ${QUORATE_LIBDIR} COMPONENT library)
install(FILES ${CMAKE_BINARY_DIR}/libquorate.pc DESTINATION ${QUORATE_LIBDIR}/pkgconfig
  COMPONENT library)
install(DIRECTORY include/quorate DESTINATION include COMPONENT library)
