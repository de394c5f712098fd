/* root_role.h: the role that a user has exactly if it is an administrator, as in etcd.
 *
 * It allows everything, so a stored role of this name has no effect. */
#ifndef DRAX_BROKER_BASE_ROOT_ROLE_H
#define DRAX_BROKER_BASE_ROOT_ROLE_H

#define ROLE_ROOT "root"

#endif
