/* users.h: what a node needs to know about users to share its pools among them. */
#ifndef DRAX_STORE_STATE_ACCESS_USERS_H
#define DRAX_STORE_STATE_ACCESS_USERS_H

#include "store/state/state.h"

/* A value that changes whenever a user does; 0 while there are no users. */
uint64_t state_users_digest(const state_t *self);
/* Appends all users as a roster (broker/message/roster.h). */
void state_users_pack(state_t *self, buffer_t *out);
/* The id of the user who has the sender's public key; 0 if the sender is not a user. */
uint64_t state_user_id(state_t *self, const sender_t *sender);

#endif
