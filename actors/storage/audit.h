/* audit.h: permissions of reads, and log lines about refusals and administrators. */
#ifndef DRAX_ACTORS_STORAGE_AUDIT_H
#define DRAX_ACTORS_STORAGE_AUDIT_H

#include "actors/storage/storage_actor.h"
#include "store/state/state.h"

typedef struct audit_span {
    uint64_t end_ms, written, left_out;
} audit_span_t;

typedef struct audit_limits {
    audit_span_t refusals, admin_actions;
} audit_limits_t;

/* As state_admit, with a line for the log. */
int storage_admit(storage_actor_t *self, const request_t *request, refusal_t *out);
/* Likewise, but appends the outcome of a refusal to `out`. */
int storage_admit_or_refuse(storage_actor_t *self, const request_t *request, buffer_t *out);
void storage_audit(storage_actor_t *self, bool refusal, const char *line);
state_audit_fn storage_audit_command;
void storage_audit_turn(storage_actor_t *self);

#endif
