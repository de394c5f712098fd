/* web_user.h: the user whose rights decide which keys the web UI shows.
 *
 * The web UI has no login, so whatever this user may read is public. In etcd the name means
 * nothing, so a user that comes from there under this name must not bring its roles along. */
#ifndef DRAX_BROKER_BASE_WEB_USER_H
#define DRAX_BROKER_BASE_WEB_USER_H

#define WEB_USER "web"
#define WEB_USER_DANGER                                                                            \
    "Drax's web UI (--http) shows keys with this user's rights to anyone who reaches it; "         \
    "give the client a user with another name"

#endif
