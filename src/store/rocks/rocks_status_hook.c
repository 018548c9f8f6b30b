#include "store/rocks/rocks_status_hook.h"

#include "base/check.h"
#include "store/rocks/rocks_hook.h"

#include <stdio.h>
#include <string.h>

#define MESSAGE_SIZE 256

static _Thread_local bool has_message;
static _Thread_local char first_message[MESSAGE_SIZE];

#ifdef QUORATE_ROCKSDB_BEFORE_8_1

/* static std::unique_ptr<const char[]> rocksdb::Status::CopyState(const char *) */
#define COPY_STATE "_ZN7rocksdb6Status9CopyStateEPKc"

/* RocksDB frees the copy with `delete[]`, so it must come from C++'s `operator new[]`. */
typedef char *array_allocator(size_t size);

static struct rocks_hook_callee new_array = {.symbol = sizeof(size_t) == 8 ? "_Znam" : "_Znaj"};

/* The C++ ABI passes the address of the result as a hidden first argument. On arm64 that address
 * is in x8, which C cannot read, so a few instructions move it. */
#ifdef __aarch64__
__asm__(".pushsection .text\n"
        ".balign 4\n"
        ".globl " COPY_STATE "\n"
        ".type " COPY_STATE ", %function\n" COPY_STATE ":\n"
        "hint 34\n" /* The landing pad of branch protection. */
        "mov x1, x0\n"
        "mov x0, x8\n"
        "b rocks_copy_state\n"
        ".popsection");
char **rocks_copy_state(char **result, const char *message) __attribute__((used));
#else
char **rocks_copy_state(char **result, const char *message) __asm__(COPY_STATE);
#endif

char **rocks_copy_state(char **result, const char *message)
{
    array_allocator *allocate = (array_allocator *)rocks_hook_find(&new_array);
    Q_CHECK(allocate != NULL);
    if (!has_message) {
        (void)snprintf(first_message, sizeof first_message, "%s", message);
        has_message = true;
    }
    const size_t size = strlen(message) + 1;
    *result = memcpy(allocate(size), message, size);
    return result;
}

#endif

bool rocks_status_hook_is_needed(void)
{
#ifdef QUORATE_ROCKSDB_BEFORE_8_1
    return true;
#else
    return false;
#endif
}

void rocks_status_hook_clear(void)
{
    has_message = false;
}

const char *rocks_status_hook_message(void)
{
    return has_message ? first_message : NULL;
}
