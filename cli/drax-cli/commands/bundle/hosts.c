/* hosts.c: see hosts.h. */
#include "cli/drax-cli/commands/bundle/hosts.h"

#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/access/certificate.h"
#include "cli/drax-cli/commands/bundle/settings.h"

/* A node also uses the port below its own and the two above it. */
#define PORT_MIN 2u
#define PORT_MAX 65533u

static bool port_parse(const char *text, unsigned *out) {
    size_t digits = strspn(text, "0123456789");
    *out = digits <= 5 && !text[digits] ? (unsigned) strtoul(text, NULL, 10) : 0;
    return *out >= PORT_MIN && *out <= PORT_MAX;
}

static bool name_valid(const char *name) {
    return strlen(name) < HOST_NAME_BYTES && !strpbrk(name, "*,") && strcmp(name, "0.0.0.0") != 0 &&
           strcmp(name, "::") != 0 && certificate_names_valid(CERTIFICATE_SERVER, name);
}

bool host_parse(host_t *out, const char *text, size_t size) {
    char copy[HOST_ADDRESS_BYTES], *name = copy;
    if (size >= sizeof copy)
        return false;
    snprintf(copy, sizeof copy, "%.*s", (int) size, text);
    char *colon = strchr(copy, ':');
    if (copy[0] == '[') {
        char *end = strchr(name++, ']');
        if (!end || !colon || colon > end || (end[1] && end[1] != ':'))
            return false;
        *end = '\0';
        colon = end[1] ? end + 1 : NULL;
    } else if (colon != strrchr(copy, ':')) {
        colon = NULL; /* an IPv6 address without a port */
    }
    out->port = 0;
    if (colon)
        *colon = '\0';
    if (!name_valid(name) || (colon && !port_parse(colon + 1, &out->port)))
        return false;
    memcpy(out->name, name, strlen(name) + 1);
    return true;
}

void host_address(const host_t *self, char out[HOST_ADDRESS_BYTES]) {
    bool ipv6 = strchr(self->name, ':') != NULL;
    snprintf(out, HOST_ADDRESS_BYTES, "%s%s%s:%hu", ipv6 ? "[" : "", self->name, ipv6 ? "]" : "",
             (unsigned short) self->port);
}

host_t *hosts_find(hosts_t *self, const char *name) {
    for (size_t i = 0; i < self->count; i++)
        if (strcasecmp(self->items[i].name, name) == 0)
            return &self->items[i];
    return NULL;
}

int hosts_read(hosts_t *out, const char *settings, const char *path) {
    char *peers = settings_value(settings, "peer"), *rest = NULL;
    bool valid = true;
    out->count = 0;
    for (char *entry = strtok_r(peers, ", \t", &rest); valid && entry;
         entry = strtok_r(NULL, ", \t", &rest)) {
        host_t host;
        valid = out->count < HOSTS_MAX && host_parse(&host, entry, strlen(entry)) && host.port &&
                !hosts_find(out, host.name);
        if (valid)
            out->items[out->count++] = host;
    }
    free(peers);
    if (valid && out->count >= 2)
        return EXIT_OK;
    return cli_fail(EXIT_CONFIG, "%s: peer must list 2 to %d different hosts as HOST:PORT", path,
                    HOSTS_MAX);
}

char *hosts_format(const hosts_t *self) {
    text_builder_t builder;
    FILE *out = text_begin(&builder);
    for (size_t i = 0; i < self->count; i++) {
        char address[HOST_ADDRESS_BYTES];
        host_address(&self->items[i], address);
        fprintf(out, "%s%s", i ? "," : "", address);
    }
    return text_end(&builder);
}
