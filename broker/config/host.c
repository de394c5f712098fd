/* host.c: the host names under which a node answers HTTP requests; see config.h. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "broker/address.h"
#include "broker/config/config.h"

static bool name_listed(const char *list, const char *name) {
    for (size_t size; *(list += strspn(list, ", ")); list += size) {
        size = strcspn(list, ", ");
        if (size == strlen(name) && strncasecmp(list, name, size) == 0)
            return true;
    }
    return false;
}

static bool name_is_host_of(const char *address, const char *name) {
    size_t size = strlen(name);
    return size && strncasecmp(address, name, size) == 0 && address[size] == ':';
}

bool http_host_allowed(const char *host_header, const settings_t *settings) {
    char name[LIMIT_ADDR_BYTES], address[LIMIT_ADDR_BYTES];
    struct in6_addr number;
    bool bracket = host_header[0] == '[';
    snprintf(name, sizeof name, "%s", host_header + bracket);
    name[strcspn(name, bracket ? "]" : ":")] = '\0';
    const char *const own[] = {settings->addr, settings->advertise, settings->raft_advertise,
                               settings->http, settings->etcd,      settings->etcd_advertise};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        for (const char *rest = own[i]; address_next(&rest, address);)
            if (name_is_host_of(address, name))
                return true;
    return inet_pton(bracket ? AF_INET6 : AF_INET, name, &number) == 1 ||
           name_listed("localhost", name) || name_listed(settings->http_host, name);
}
