/* admin.h: what the Auth calls that manage users and roles have in common.
 *
 * The state checks the rights of each native request. A call still asks first who its caller is,
 * because etcd denies a call before it looks at its parameters, and so that only an administrator
 * can make the node compute a hash.
 */
#ifndef DRAX_ACTORS_ETCD_ADMIN_H
#define DRAX_ACTORS_ETCD_ADMIN_H

#include "actors/etcd/services/task.h"
#include "broker/base/root_role.h"

typedef struct admin_task {
    task_t task;
    void (*proceed)(task_t *task);
    bool logged_in;     /* the caller is a user, so logins are on */
    bool guest;         /* logins are off, but Drax's own ports are secured */
    timeout_t delay;    /* of the response to AuthEnable and AuthDisable */
    bool of_role;       /* the subject of the call is a role, not a user */
    hashing_t *hashing; /* of a new password */
    buffer_t names;     /* of a list so far, each with a NUL */
    size_t name_count, names_bytes;
} admin_task_t;

/* Defines name##_service, which calls `step` if the caller is an administrator. */
#define ADMIN_SERVICE(name, step, role)                                                            \
    static void name##_begin(task_t *task) {                                                       \
        admin_begin(task, step, role);                                                             \
    }                                                                                              \
    const service_t name##_service = {                                                             \
        .size = sizeof(admin_task_t), .request = name##_begin, .release = admin_release}

/* Each of the following may end the task. */
void admin_begin(task_t *task, void (*proceed)(task_t *task), bool of_role);
void admin_release(task_t *task);

/* Begins a native request with the subject's name as the first of `positional` parameters. Returns
 * false, and ends the task, if nothing can have that name, unless the method is to add it. */
bool admin_encode(task_t *task, method_t method, size_t positional, const char *name);
/* Sends the task's request, and responds with a header or with etcd's error. */
void admin_write(task_t *task);
/* The same for a method whose only parameter is the name. */
void admin_name_write(task_t *task, method_t method, const char *name);
/* Ends the task with etcd's error for a native one. */
void admin_fail(task_t *task, const native_answer_t *answer);
/* Responds with the names of all users, or of all roles. */
void admin_list(task_t *task);

#endif
