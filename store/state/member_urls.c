/* member_urls.c: see member_urls.h. */
#include "store/state/member_urls.h"

#include <string.h>

#include "broker/address.h"
#include "broker/error.h"

#define ENTRY_HEADER_BYTES 12u

static const uint8_t prefix[] = {PREFIX_MEMBER_URLS};

static slice_t urls_key(void) {
    return (slice_t){prefix, sizeof prefix};
}

/* The size of `scheme` if the URL begins with it, or else 0. */
static size_t scheme_size(slice_t url, const char *scheme) {
    return slice_starts_with(url, slice_of_text(scheme)) ? strlen(scheme) : 0;
}

static bool url_valid(slice_t url) {
    char address[LIMIT_ADDR_BYTES];
    const size_t scheme = scheme_size(url, "http://") + scheme_size(url, "https://");
    if (!scheme || url.size - scheme >= sizeof address || memchr(url.data, '\0', url.size))
        return false;
    memcpy(address, url.data + scheme, url.size - scheme);
    address[url.size - scheme] = '\0';
    return address_valid(address) && !address_wildcard(address);
}

/* Takes one entry off the front of `rest`. Returns false if there is no complete one. */
static bool entry_next(slice_t *rest, uint64_t *member, slice_t *url) {
    if (rest->size < ENTRY_HEADER_BYTES ||
        be32_read(rest->data + 8) > rest->size - ENTRY_HEADER_BYTES)
        return false;
    *member = be64_read(rest->data);
    *url = (slice_t){rest->data + ENTRY_HEADER_BYTES, be32_read(rest->data + 8)};
    *rest = (slice_t){url->data + url->size, rest->size - ENTRY_HEADER_BYTES - url->size};
    return true;
}

static void entry_add(buffer_t *out, uint64_t member, slice_t url) {
    uint8_t header[ENTRY_HEADER_BYTES];
    be64_write(header, member);
    be32_write(header + 8, (uint32_t) url.size);
    buffer_append(out, header, sizeof header);
    buffer_append(out, url.data, url.size);
}

bool member_urls_valid(slice_t key, slice_t urls) {
    uint64_t member;
    slice_t url;
    size_t count = 0;
    for (; entry_next(&urls, &member, &url); count++)
        if (!url_valid(url))
            return false;
    return key.size == sizeof prefix && !urls.size && count && count <= LIMIT_MEMBERS;
}

slice_t member_url_find(slice_t urls, uint64_t member) {
    uint64_t id;
    for (slice_t url; entry_next(&urls, &id, &url);)
        if (id == member)
            return url;
    return (slice_t){NULL, 0};
}

int member_urls_load(state_t *self, slice_t *urls) {
    found_t at;
    int rc = state_lookup(self, urls_key(), &at);
    *urls = rc == 0 ? at.value : (slice_t){NULL, 0};
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

static int urls_replace(state_t *self, uint64_t member, slice_t new_url) {
    const config_t *config = &self->meta.config;
    slice_t was;
    int rc = member_urls_load(self, &was);
    if (rc)
        return rc;
    buffer_reset(&self->record);
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        slice_t url = id == member ? new_url : member_url_find(was, id);
        if (url.size)
            entry_add(&self->record, id, url);
    }
    if (self->record.failed)
        return DRAX_ENOMEM;
    slice_t is = {self->record.data, self->record.size};
    state_digest_swap(self, urls_key(), was, is);
    return is.size ? state_pair_set(self, urls_key(), is) : state_pair_clear(self, urls_key());
}

int member_advertise_apply(state_t *self, const request_t *request, outcome_t *out) {
    out->revision = self->meta.revision;
    if (request->value.size && !url_valid(request->value))
        out->text = "the URL must be http://HOST:PORT, https://HOST:PORT, or empty";
    else if (!config_member(&self->meta.config, self->block_node))
        out->text = "this node is not a member";
    else
        return urls_replace(self, self->block_node, request->value);
    out->code = RPC_INVALID_ARGUMENT;
    return 0;
}
