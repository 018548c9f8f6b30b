/* Lets RocksDB before 9.1 open the manifests of later versions.
 *
 * If a file begins in the middle of a range deletion, those versions give its first key a type that
 * earlier ones take for damage (docs/decisions/0186-range-deletions-of-rocksdb-9.md). This module
 * replaces the function of the shared library that decodes a file's entry, and changes that type to
 * that of a range deletion. From RocksDB 9.1, it replaces nothing.
 */
#ifndef Q_STORE_ROCKS_ROCKS_KEY_TYPE_HOOK_H
#define Q_STORE_ROCKS_ROCKS_KEY_TYPE_HOOK_H

/* Makes the linker include the hook, and looks up the library's own function. */
void rocks_key_type_hook_install(void);

#endif
