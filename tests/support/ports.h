/* ports.h: TCP ports for tests that run at the same time as other tests.
 *
 * ports_find in tests/cluster/harness.py reserves ports of the same range in the same manner. */
#ifndef DRAX_TESTS_PORTS_H
#define DRAX_TESTS_PORTS_H

/* Returns a port of 127.0.0.1 that no other test gets until this process exits. It refuses
 * connections until a server that sets SO_REUSEADDR listens on it, as ZeroMQ does. Each call keeps
 * one file descriptor open. */
unsigned port_reserve(void);

#endif
