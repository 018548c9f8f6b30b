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

struct fiber_stack {
    struct side own;
    struct side caller;
    uint8_t *pages; /* Owned: the guard, then the stack. */
    void (*function)(void *context);
    void *context;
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

/* makecontext passes only ints, so the stack's address comes in halves. */
static void run_function(unsigned high, unsigned low)
{
    struct fiber_stack *stack = (struct fiber_stack *)(uintptr_t)((uint64_t)high << 32 | low);
    finish_switch(&stack->own, &stack->caller);
    stack->function(stack->context);
    stack->own.has_ended = true;
    switch_sides(&stack->own, &stack->caller);
}

static void capture_registers(ucontext_t *registers)
{
    const int err = getcontext(registers);
    Q_CHECK(err == 0);
}

static void begin_function(struct fiber *fiber, void (*function)(void *context), void *context)
{
    if (fiber->stack == NULL) {
        fiber->stack = heap_alloc(sizeof *fiber->stack);
        fiber->stack->pages = pages_new(GUARD_SIZE + STACK_SIZE);
        (void)mprotect(fiber->stack->pages, GUARD_SIZE, PROT_NONE); /* It works without a guard. */
    }
    struct fiber_stack *stack = fiber->stack;
    stack->function = function;
    stack->context = context;
    stack->own = (struct side){.stack = stack->pages + GUARD_SIZE, .stack_size = STACK_SIZE};
#ifdef __SANITIZE_THREAD__
    stack->own.sanitizer_state = __tsan_create_fiber(0);
#endif
    ucontext_t *registers = &stack->own.registers;
    capture_registers(registers);
    registers->uc_stack = (stack_t){.ss_sp = stack->pages + GUARD_SIZE, .ss_size = STACK_SIZE};
    const uint64_t address = (uintptr_t)stack;
    makecontext(registers, (void (*)(void))run_function, 2, (unsigned)(address >> 32),
                (unsigned)address);
}

bool fiber_resume(struct fiber *fiber, void (*function)(void *context), void *context)
{
    if (!fiber->is_under_way) {
        begin_function(fiber, function, context);
        fiber->is_under_way = true;
    }
    struct fiber_stack *stack = fiber->stack;
    switch_sides(&stack->caller, &stack->own);
    if (!stack->own.has_ended) {
        return false;
    }
#ifdef __SANITIZE_ADDRESS__
    /* The last stack frames never returned, so ASan still has them poisoned. */
    __asan_unpoison_memory_region(stack->pages + STACK_SIZE, GUARD_SIZE);
#endif
#ifdef __SANITIZE_THREAD__
    __tsan_destroy_fiber(stack->own.sanitizer_state);
#endif
    *fiber = (struct fiber){.stack = stack};
    return true;
}

bool fiber_yield(struct fiber *fiber)
{
    if (!fiber->must_stop) {
        switch_sides(&fiber->stack->own, &fiber->stack->caller);
    }
    return !fiber->must_stop;
}

void fiber_cancel(struct fiber *fiber)
{
    Q_CHECK(fiber->is_under_way);
    fiber->must_stop = true;
    (void)fiber_resume(fiber, NULL, NULL); /* The function cannot yield, so it returns. */
}

void fiber_deinit(struct fiber *fiber)
{
    Q_CHECK(!fiber->is_under_way);
    if (fiber->stack != NULL) {
        pages_free(fiber->stack->pages, GUARD_SIZE + STACK_SIZE);
        heap_free(fiber->stack);
        fiber->stack = NULL;
    }
}
