/* node.h: what `bundle install` asks about the node on this machine, and the programs that it runs
 * for that. Nothing here writes a file. */
#ifndef DRAX_CLI_BUNDLE_NODE_H
#define DRAX_CLI_BUNDLE_NODE_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "cli/drax-cli/commands/bundle/hosts.h"

/* Whether nodes with these two cluster secret files accept each other. That is also true for two
 * consecutive steps of a rotation. False if a file cannot be read. */
bool secrets_compatible(const char *first_path, const char *second_path);

/* Whether a change from the current file to the next one goes back to the earlier one, or brings
 * back a pair of it that has been dropped. The last two files alone cannot tell, because each step
 * of a rotation, when it is undone, looks like another step. False if a file cannot be read. */
bool secrets_return(const char *earlier_path, const char *current_path, const char *next_path);

/* Whether the first file has certificate authorities, and the second has none of them. A renewed
 * certificate counts as the same authority, because it has the same key. */
bool authorities_replaced(const char *old_path, const char *new_path);

/* Whether the first file has a certificate chain that shares no certificate with the second, and
 * that none of the authorities in the third file has signed. */
bool issuer_replaced(const char *old_path, const char *new_path, const char *authorities_path);

/* Whether the first certificate of the file has expired. */
bool certificate_expired(const char *path);

typedef enum {
    NODE_EMPTY,  /* it has no data directory, or no client has written to its single-node cluster */
    NODE_SILENT, /* it has a data directory, and does not respond on its local socket */
    NODE_SINGLE, /* the only member of a cluster that has been written to */
    NODE_MEMBER  /* of a larger cluster */
} node_state_t;

typedef struct node {
    char home[PATH_MAX];
    char advertise[HOST_ADDRESS_BYTES]; /* with the new configuration */
    char messages[4 * PATH_MAX];        /* the warnings and errors of `draxd check-config` */
    node_state_t state;
    bool moves; /* it runs with another address than `advertise` */
} node_t;

/* These functions report their failures and return an exit code. */

/* Runs `draxd check-config`, and sets `home`, `advertise` and `messages`. `argv` is its whole
 * command line. It returns EXIT_CONFIG without a report, because the caller prints `messages`. */
int node_configuration_check(node_t *self, const char *const *argv);
/* Sets `state` and `moves`. */
int node_ask(node_t *self, uint64_t timeout_ms);
/* Runs `systemctl VERB` without waiting for the node, which may itself wait for its peers. */
int node_service_run(const char *verb, const char *service);
/* Enables a systemd unit, and starts it unless it runs. A failure is only a warning. */
void node_unit_enable(const char *unit);

#endif
