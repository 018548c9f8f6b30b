/* Lets RocksDB 7.8 open the manifests of RocksDB 9.
 *
 * RocksDB 9 can give a file's first key a type that 7.8 takes for damage, if the file begins in the
 * middle of a range deletion (docs/decisions/0186-range-deletions-of-rocksdb-9.md). This module
 * replaces the function of the shared library that decodes a file's entry, and changes that type to
 * the one that 7.8 would have written. With a later RocksDB it replaces nothing.
 */
#ifndef Q_STORE_ROCKS_ROCKS_KEY_TYPE_HOOK_H
#define Q_STORE_ROCKS_ROCKS_KEY_TYPE_HOOK_H

/* Makes the linker include the hook, and checks that it has a function to call. */
void rocks_key_type_hook_install(void);

#endif
