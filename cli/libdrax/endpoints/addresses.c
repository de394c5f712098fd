/* addresses.c: see addresses.h. */
#include "cli/libdrax/endpoints/addresses.h"

#include <string.h>

#include "broker/address.h"

_Static_assert(CLIENT_ENDPOINTS <= LIMIT_MEMBERS, "a joined list fits in LIMIT_PEERS_BYTES");

static bool text_copy(char out[LIMIT_ADDR_BYTES], const char *text, size_t size) {
    if (size == 0 || size >= LIMIT_ADDR_BYTES)
        return false;
    memcpy(out, text, size);
    out[size] = '\0';
    return true;
}

bool addresses_contain(const addresses_t *self, const char *address) {
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->items[i], address) == 0)
            return true;
    return false;
}

void addresses_add(addresses_t *self, const char *address, size_t size) {
    if (self->count < CLIENT_ENDPOINTS && text_copy(self->items[self->count], address, size) &&
        !addresses_contain(self, self->items[self->count]))
        self->count++;
}

void addresses_add_list(addresses_t *self, const char *list) {
    while (*list) {
        size_t size = strcspn(list, ",");
        addresses_add(self, list, size);
        list += size + (list[size] == ',');
    }
}

static void member_add(addresses_t *self, const drax_field_t *member) {
    char address[LIMIT_ADDR_BYTES];
    size_t size;
    const char *text = drax_field_bytes(drax_field_find(member, "addr"), &size);
    if (text_copy(address, text, size) && address_valid(address) && !address_wildcard(address))
        addresses_add(self, address, size);
}

void addresses_add_members(addresses_t *self, const drax_field_t *members) {
    for (size_t i = 0; i < drax_field_count(members); i++)
        member_add(self, drax_field_at(members, i));
}

void addresses_add_voters(addresses_t *self, const drax_field_t *members) {
    for (size_t i = 0; i < drax_field_count(members); i++) {
        const drax_field_t *member = drax_field_at(members, i);
        size_t size;
        const char *role = drax_field_bytes(drax_field_find(member, "role"), &size);
        if (size == strlen("voter") && memcmp(role, "voter", size) == 0)
            member_add(self, member);
    }
}

void addresses_join(const addresses_t *self, char out[LIMIT_PEERS_BYTES]) {
    *out = '\0';
    for (size_t i = 0; i < self->count; i++)
        out = stpcpy(stpcpy(out, i > 0 ? "," : ""), self->items[i]);
}
