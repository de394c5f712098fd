/* name_server.h: fake host names for a test program. Linking this replaces getaddrinfo, also for
 * ZeroMQ, so no real name server is queried. */
#ifndef DRAX_TESTS_NAME_SERVER_H
#define DRAX_TESTS_NAME_SERVER_H

#include <stdbool.h>

/* Makes `name` resolve to these comma-separated IPv4 addresses. The strings are borrowed. */
void name_server_set(const char *name, const char *numbers);
/* While the server is silent, all lookups block. */
void name_server_silence(bool silent);
/* The number of lookups of a name so far. */
unsigned name_server_asked(void);

#endif
