/* Inlining on the request path. A call costs some 25 instructions in the hardened build, which is
 * more than many small functions do. */
#ifndef Q_BASE_INLINE_H
#define Q_BASE_INLINE_H

/* Inlines everything that the function calls, also from the other files of scripts/lto.cmake. */
#define Q_FLATTEN __attribute__((flatten))
/* Keeps a large or rare path, with its stack frame, out of its callers. */
#define Q_NOINLINE __attribute__((noinline))

#endif
