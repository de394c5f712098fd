/* child_exec.h: from a fork of the supervisor to an actor's process.
 *
 * Owns: what a child inherits: flags, environment, signals, its tie to the supervisor. Must not
 * know: when children are started, or what becomes of them.
 */
#ifndef DRAX_ACTORS_CHILD_EXEC_H
#define DRAX_ACTORS_CHILD_EXEC_H

#include <limits.h>
#include <sys/types.h>

#include "actors/draxd/run.h"
#include "broker/config/config.h"
#include "broker/log.h"
#include "broker/message/message.h"
#include "store/home/anchor.h"

/* In place of an actor: the program drax-web, which lies beside this one. */
#define CHILD_WEB ACTOR_NONE
/* Likewise: all three in one process. */
#define CHILD_ACTORS RUN_ALL

const char *child_name(actor_t actor);
/* Whether the child has a gateway with an etcd port. Its program is then drax-etcd. */
bool child_serves_etcd(const settings_t *settings, actor_t actor);

typedef struct child_exec {
    const settings_t *settings;
    const log_t *log;
    actor_t actor;
    bool only_checks;  /* it runs check-config, and has no `ready_fd` */
    int program_fd;    /* the actor's program, whatever has become of its file */
    const char *path;  /* from child_program_find, if the child is a program of its own */
    int ready_fd;      /* inherited; the child tells there that it is ready */
    const home_anchor_t *anchor; /* inherited; NULL for a child that uses no store */
    pid_t parent;      /* the supervisor */
    const char *beats; /* where the child's beats go (watchdog.h); NULL: nobody listens */
} child_exec_t;

/* This program, whatever becomes of its file; -1: it cannot be found. To be called before the
 * working directory changes. */
int child_program_open(void);

/* Likewise: the path of drax-web, or else of drax-etcd. False, with errno: it cannot be run. */
bool child_program_find(actor_t actor, char out[PATH_MAX]);

/* In the child, right after fork. */
_Noreturn void child_exec(const child_exec_t *self);

#endif
