/* names.c: a resolver for LD_PRELOAD. The address of NAME.test is in the file of that name in the
 * folder DRAX_NAMES. While the file "slow" exists there, each lookup takes 5 s, as it does when the
 * first name server is down. */
#include <dlfcn.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SLOW_S 5

typedef int resolve_fn(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static const char *number_read(const char *name, char out[INET6_ADDRSTRLEN]) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/slow", getenv("DRAX_NAMES"));
    if (access(path, F_OK) == 0)
        (void) sleep(SLOW_S);
    snprintf(path, sizeof path, "%s/%s", getenv("DRAX_NAMES"), name);
    FILE *file = fopen(path, "re");
    if (!file)
        return NULL;
    const char *number = fgets(out, INET6_ADDRSTRLEN, file);
    (void) fclose(file);
    return number;
}

__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *service,
                                                       const struct addrinfo *hints,
                                                       struct addrinfo **out) {
    char number[INET6_ADDRSTRLEN];
    if (name && strstr(name, ".test")) {
        name = number_read(name, number);
        if (!name)
            return EAI_NONAME;
    }
    resolve_fn *real;
    *(void **) &real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real(name, service, hints, out);
}
