/* web_user.h: the user whose rights decide which keys the web UI shows.
 *
 * The web UI has no login, so whatever this user may read is public. In etcd the name means
 * nothing, so a user that comes from there under this name must not make anything public. */
#ifndef DRAX_BROKER_BASE_WEB_USER_H
#define DRAX_BROKER_BASE_WEB_USER_H

#include <stdbool.h>

#include "broker/base/root_role.h"
#include "broker/base/slice.h"

#define WEB_USER "web"
#define WEB_USER_DANGER                                                                            \
    "Drax's web UI (--http) shows keys with this user's rights to anyone who reaches it; "         \
    "give the client a user with another name"

/* Whether giving the role to the user would publish keys. The web UI ignores all other roles. */
static inline bool web_role_publishes(slice_t user, slice_t role) {
    return slice_compare(user, slice_of_text(WEB_USER)) == 0 &&
           slice_compare(role, slice_of_text(ROLE_ROOT)) == 0;
}

#endif
