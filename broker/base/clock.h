/* clock.h: the system's clocks, as integers. None of these functions can fail.
 *
 * Code that the simulator runs must not let these clocks affect its behaviour. It receives the time
 * as an argument instead.
 */
#ifndef DRAX_BROKER_BASE_CLOCK_H
#define DRAX_BROKER_BASE_CLOCK_H

#include <stdint.h>

/* The monotonic clock, for timeouts and durations. It stops while the machine is suspended. */
uint64_t clock_now_ms(void);
uint64_t clock_now_us(void);
uint64_t clock_now_ns(void);

/* The CPU time that the calling thread has used. Unlike the others, this is a system call. */
uint64_t clock_thread_ns(void);

/* A monotonic clock that keeps running while the machine is suspended. */
uint64_t clock_boot_ms(void);

/* The time since the Unix epoch. It jumps, in either direction, when the system time is set. */
uint64_t clock_wall_ms(void);
uint64_t clock_wall_us(void);

#endif
