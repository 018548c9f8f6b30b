/* The CPU time of a thread. */
#ifndef Q_BASE_OS_CPU_CLOCK_H
#define Q_BASE_OS_CPU_CLOCK_H

#include <pthread.h>
#include <stdint.h>

/* `thread` must be running. Both return 0 if the system does not report the time. */
uint64_t cpu_clock_us(pthread_t thread);
uint64_t cpu_clock_ms(pthread_t thread);

#endif
