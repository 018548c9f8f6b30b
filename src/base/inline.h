/* Attributes that control inlining on the request path. A call costs about 25 instructions in the
 * hardened build, which is more than the body of many small functions. */
#ifndef Q_BASE_INLINE_H
#define Q_BASE_INLINE_H

/* Inlines everything that the function calls, including functions from the other files that
 * scripts/lto.cmake lists for link-time optimization. */
#define Q_FLATTEN __attribute__((flatten))
/* Keeps a large or rare path, with its stack frame, out of its callers. */
#define Q_NOINLINE __attribute__((noinline))

#endif
