/* member_urls.h: the URL at which each member serves the etcd API.
 *
 *   pair = "e" -> {member:u64 size:u32 url}      absent while no member has a URL
 *
 * The URLs are part of the state and not of the membership, because consensus does not need them.
 * A node publishes only its own URL. The record is bounded, because each change also drops the URLs
 * of nodes that are no longer members.
 */
#ifndef DRAX_STORE_MEMBER_URLS_H
#define DRAX_STORE_MEMBER_URLS_H

#include "store/state/internal.h"

#define PREFIX_MEMBER_URLS 'e'

/* Sets the URL of the node whose gateway received the request. An empty value removes it. */
write_handler_t member_advertise_apply;

/* Reads the record, which is borrowed until the next lookup or change. It may be empty. */
int member_urls_load(state_t *self, slice_t *urls);
/* The member's URL in that record; empty if it has none. */
slice_t member_url_find(slice_t urls, uint64_t member);
/* Whether a pair from a disk or from another node is such a record. */
bool member_urls_valid(slice_t key, slice_t urls);

#endif
