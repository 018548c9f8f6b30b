/* Lets RocksDB before 9.1 open the manifests of later versions.
 *
 * If a file begins in the middle of a range deletion, those versions give its first key a type that
 * earlier ones take for damage (docs/decisions/0177). This module
 * replaces the function of the shared library that decodes a file's entry, and changes that type to
 * that of a range deletion. From RocksDB 9.1, it replaces nothing.
 */
#ifndef Q_STORE_ROCKS_ROCKS_KEY_TYPE_HOOK_H
#define Q_STORE_ROCKS_ROCKS_KEY_TYPE_HOOK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Changes an unknown type of the first key in `entry`, a file's entry of a manifest and whatever
 * follows it. Leaves a malformed entry to RocksDB. */
void rocks_key_type_hook_edit(uint8_t *entry, size_t size);

/* Whether the linked RocksDB needs the hook, and has not called it yet. */
bool rocks_key_type_hook_is_unproven(void);

#endif
