# Finds the libraries under the names that distributions give them, and reports all missing ones
# at once.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
set(missing)

# need(PREFIX MODULE HEADER LIBRARY) sets PREFIX_LIBRARIES. Not every distribution has a pkg-config
# file for each library, so pkg-config only says where to look first.
macro(need prefix module header library)
  pkg_check_modules(PC_${prefix} QUIET ${module})
  find_path(${prefix}_HEADERS ${header} HINTS ${PC_${prefix}_INCLUDE_DIRS} PATH_SUFFIXES ${module})
  find_library(${prefix}_FILE ${library} HINTS ${PC_${prefix}_LIBRARY_DIRS})
  set(${prefix}_LIBRARIES ${${prefix}_FILE})
  if(NOT ${prefix}_HEADERS OR NOT ${prefix}_FILE)
    list(APPEND missing "${module} (${header} and lib${library})")
  elseif(NOT ${prefix} MATCHES "^LZF$") # One source needs it.
    include_directories(SYSTEM ${${prefix}_HEADERS})
  endif()
endmacro()

need(UV libuv uv.h uv)
need(XXHASH libxxhash xxhash.h xxhash)
need(LZ4 liblz4 lz4.h lz4)
need(LZF liblzf lzf.h lzf)
need(JANSSON jansson jansson.h jansson)
need(ROCKSDB rocksdb rocksdb/c.h rocksdb)
need(JEMALLOC jemalloc jemalloc/jemalloc.h jemalloc)
need(EDIT libedit editline/readline.h edit)
need(SSL libssl openssl/ssl.h ssl)
need(CRYPTO libcrypto openssl/core_names.h crypto) # The header is new in OpenSSL 3.
need(MD libmd sha1.h md)
need(SODIUM libsodium sodium.h sodium)
need(EXPAT expat expat.h expat)
need(CURL libcurl curl/curl.h curl) # Not linked: src/cli/connect/curl_library.c loads it.
list(APPEND SSL_LIBRARIES ${CRYPTO_LIBRARIES})
# jemalloc only replaces malloc, so the linker would leave it out.
set(allocator -Wl,--push-state,--no-as-needed ${JEMALLOC_LIBRARIES} -Wl,--pop-state)

# Older versions of RocksDB lose read errors, and refuse some manifests (decision 0177).
if(ROCKSDB_HEADERS)
  file(STRINGS ${ROCKSDB_HEADERS}/rocksdb/version.h rocksdb_version
    REGEX "^#define ROCKSDB_(MAJOR|MINOR) ")
  list(TRANSFORM rocksdb_version REPLACE ".* " "")
  list(JOIN rocksdb_version . rocksdb_version)
  file(GLOB hooks ${CMAKE_SOURCE_DIR}/src/store/rocks/rocks_*_hook.c)
  if(rocksdb_version VERSION_LESS 9.1)
    set_property(SOURCE ${hooks} APPEND PROPERTY COMPILE_DEFINITIONS QUORATE_ROCKSDB_BEFORE_9_1)
  endif()
  if(rocksdb_version VERSION_LESS 7.8)
    list(APPEND missing
      "RocksDB 7.8, or 8.7 or later (${rocksdb_version} lacks functions that Quorate calls)")
  elseif(rocksdb_version VERSION_LESS 8.1)
    set_property(SOURCE ${hooks} APPEND PROPERTY COMPILE_DEFINITIONS QUORATE_ROCKSDB_BEFORE_8_1)
  elseif(rocksdb_version VERSION_LESS 8.7)
    list(APPEND missing
      "RocksDB 7.8, or 8.7 or later (the compactions of ${rocksdb_version} can lose data)")
  endif()
endif()

# Lua 5.1. Static libraries come first: with them, src/db/script/lua/interning.c speeds up scripts.
set(lua_names lua5.1 lua-5.1 lua51)
pkg_search_module(PC_LUA QUIET ${lua_names})
function(is_lua_5_1 result directory)
  file(STRINGS ${directory}/lua.h version REGEX "define LUA_VERSION_NUM[ \t]+501")
  if(NOT version)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()
find_path(LUA_HEADERS lua.h HINTS ${PC_LUA_INCLUDE_DIRS} PATH_SUFFIXES ${lua_names}
  VALIDATOR is_lua_5_1)
list(TRANSFORM lua_names REPLACE ".+" "lib\\0.a" OUTPUT_VARIABLE lua_archives)
find_library(LUA_FILE NAMES ${lua_archives} ${lua_names} ${PC_LUA_LIBRARIES} NAMES_PER_DIR
  HINTS ${PC_LUA_LIBRARY_DIRS})
if(NOT LUA_HEADERS OR NOT LUA_FILE)
  list(APPEND missing "Lua 5.1 (lua.h and liblua5.1, liblua-5.1 or liblua51)")
elseif(LUA_HEADERS MATCHES "^(.*)/lua5\\.1/?$")
  include_directories(SYSTEM ${CMAKE_MATCH_1})
else()
  # The sources include <lua5.1/lua.h>, which cannot be another version's header.
  file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/lua)
  file(CREATE_LINK ${LUA_HEADERS} ${CMAKE_BINARY_DIR}/lua/lua5.1 SYMBOLIC)
  include_directories(SYSTEM ${CMAKE_BINARY_DIR}/lua)
endif()

# need_lua_module(PREFIX LIBRARY MODULE ROCK): a library, or else the module that `require` loads.
macro(need_lua_module prefix library module rock)
  find_library(${prefix}_FILE NAMES liblua5.1-${library}.a lua5.1-${library} ${module}.so
    HINTS ${PC_LUA_LIBRARY_DIRS} PATH_SUFFIXES lua/5.1)
  if(NOT ${prefix}_FILE)
    list(APPEND missing "Lua 5.1's ${module} module (luarocks --lua-version 5.1 install ${rock})")
  endif()
  # A module has no SONAME. Linked by its full path, it is found without a search path.
  list(APPEND lua -Wl,${${prefix}_FILE})
endmacro()
# A program that runs no scripts must not link the modules, which would pull in the interpreter.
set(lua -Wl,--as-needed)
need_lua_module(CJSON cjson cjson "lua-cjson 2.1.0-1")
need_lua_module(BITOP bitop bit luabitop)
list(APPEND lua ${LUA_FILE} m ${MD_LIBRARIES})
if(LUA_FILE MATCHES "\\.a$")
  list(PREPEND lua -Wl,--wrap=luaS_newlstr,--wrap=luaC_step)
elseif(LUA_FILE)
  message(STATUS "Lua is a shared library: scripts that make many long strings will be slower")
  set_property(SOURCE src/db/script/lua/interning.c tests/unit/server/lua_mismatch_test.c
    PROPERTY COMPILE_DEFINITIONS QUORATE_SHARED_LUA)
endif()

# llhttp: most systems have a library, which is strict by default from version 9 on. Others ship
# only the C sources, which are compiled here with their own flags and never copied.
pkg_check_modules(LLHTTP QUIET IMPORTED_TARGET GLOBAL libllhttp>=9)
find_path(LLHTTP_SOURCES llhttp.c PATHS /usr/share/llhttp)
find_path(LLHTTP_HEADERS llhttp.h HINTS /usr/share/include/llhttp PATH_SUFFIXES llhttp)
if(LLHTTP_FOUND)
  add_library(llhttp ALIAS PkgConfig::LLHTTP)
elseif(LLHTTP_SOURCES AND LLHTTP_HEADERS)
  add_library(llhttp STATIC
    ${LLHTTP_SOURCES}/api.c ${LLHTTP_SOURCES}/http.c ${LLHTTP_SOURCES}/llhttp.c)
  target_include_directories(llhttp SYSTEM PUBLIC ${LLHTTP_HEADERS})
  # Strict: bare line feeds and odd URLs are refused (request smuggling).
  target_compile_definitions(llhttp PUBLIC LLHTTP_STRICT_MODE=1)
  target_compile_options(llhttp PRIVATE -w -fPIE)
  set_target_properties(llhttp PROPERTIES C_CLANG_TIDY "")
else()
  list(APPEND missing "llhttp (libllhttp 9 or later, or the C sources of node-llhttp)")
endif()

if(missing)
  list(JOIN missing "\n  " missing)
  message(FATAL_ERROR "These libraries or their headers are missing:\n  ${missing}\n"
    "Install their development packages, or add their prefix to CMAKE_PREFIX_PATH. "
    "See docs/guide/installing.md.")
endif()
