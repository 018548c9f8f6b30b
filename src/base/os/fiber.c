#include "base/os/fiber.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/pages.h"

#include <stdint.h>
#include <sys/mman.h>
#include <ucontext.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif
#ifdef __SANITIZE_THREAD__
#include <sanitizer/tsan_interface.h>
#endif

/* As large as a thread's stack. Only the pages that are touched take memory. */
#define STACK_SIZE ((size_t)8 * 1024 * 1024)
#define GUARD_SIZE ((size_t)256 * 1024)

/* The execution context of the fiber or of its caller. The fields after `registers` are for the
 * sanitizers. */
struct side {
    ucontext_t registers;
    const void *stack;
    size_t stack_size;
    void *sanitizer_state;
    bool has_ended;
};

struct fiber {
    struct side own;
    struct side caller;
    uint8_t *pages; /* Owned: the guard, then the stack. */
    void (*function)(void *context);
    void *context;
    bool is_suspended;
};

static void finish_switch(struct side *here, struct side *from)
{
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_finish_switch_fiber(here->sanitizer_state, &from->stack, &from->stack_size);
#else
    (void)here;
    (void)from;
#endif
}

/* Equivalent to swapcontext, which is avoided because AddressSanitizer prints a warning about
 * it. */
static void switch_sides(struct side *from, struct side *to)
{
    volatile bool has_left = false;
    const int err = getcontext(&from->registers);
    Q_CHECK(err == 0);
    if (!has_left) {
        has_left = true;
#ifdef __SANITIZE_ADDRESS__
        __sanitizer_start_switch_fiber(from->has_ended ? NULL : &from->sanitizer_state, to->stack,
                                       to->stack_size);
#endif
#ifdef __SANITIZE_THREAD__
        from->sanitizer_state = __tsan_get_current_fiber();
        __tsan_switch_to_fiber(to->sanitizer_state, 0);
#endif
        (void)setcontext(&to->registers); /* Does not return. */
    }
    finish_switch(from, to);
}

/* makecontext passes only ints, so the fiber's address comes in halves. */
static void run_fiber(unsigned high, unsigned low)
{
    struct fiber *fiber = (struct fiber *)(uintptr_t)((uint64_t)high << 32 | low);
    finish_switch(&fiber->own, &fiber->caller);
    fiber->function(fiber->context);
    fiber->own.has_ended = true;
    switch_sides(&fiber->own, &fiber->caller);
}

static void capture_registers(ucontext_t *registers)
{
    const int err = getcontext(registers);
    Q_CHECK(err == 0);
}

struct fiber *fiber_new(void (*function)(void *context), void *context)
{
    struct fiber *fiber = heap_alloc(sizeof *fiber);
    fiber->function = function;
    fiber->context = context;
    fiber->pages = pages_new(GUARD_SIZE + STACK_SIZE);
    (void)mprotect(fiber->pages, GUARD_SIZE, PROT_NONE); /* The stack works without a guard. */
    fiber->own.stack = fiber->pages + GUARD_SIZE;
    fiber->own.stack_size = STACK_SIZE;
#ifdef __SANITIZE_THREAD__
    fiber->own.sanitizer_state = __tsan_create_fiber(0);
#endif
    ucontext_t *registers = &fiber->own.registers;
    capture_registers(registers);
    registers->uc_stack = (stack_t){.ss_sp = fiber->pages + GUARD_SIZE, .ss_size = STACK_SIZE};
    const uint64_t address = (uintptr_t)fiber;
    makecontext(registers, (void (*)(void))run_fiber, 2, (unsigned)(address >> 32),
                (unsigned)address);
    return fiber;
}

void fiber_free(struct fiber *fiber)
{
    if (fiber == NULL) {
        return;
    }
    Q_CHECK(!fiber->is_suspended);
#ifdef __SANITIZE_ADDRESS__
    /* The fiber's last stack frames never returned, so ASan still has them poisoned. */
    __asan_unpoison_memory_region(fiber->pages + STACK_SIZE, GUARD_SIZE);
#endif
#ifdef __SANITIZE_THREAD__
    __tsan_destroy_fiber(fiber->own.sanitizer_state);
#endif
    pages_free(fiber->pages, GUARD_SIZE + STACK_SIZE);
    heap_free(fiber);
}

bool fiber_resume(struct fiber *fiber)
{
    Q_CHECK(!fiber->own.has_ended);
    switch_sides(&fiber->caller, &fiber->own);
    fiber->is_suspended = !fiber->own.has_ended;
    return fiber->own.has_ended;
}

void fiber_yield(struct fiber *fiber)
{
    switch_sides(&fiber->own, &fiber->caller);
}
