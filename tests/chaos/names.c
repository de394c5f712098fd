/* names.c: a resolver for LD_PRELOAD. The addresses of NAME.test are in the file of that name in
 * the folder DRAX_NAMES, one on each line. While the file "slow" exists there, each lookup takes
 * the seconds that it names, or else 5 s, as it does when the first name server is down. */
#include <dlfcn.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SLOW_S 5

typedef int resolve_fn(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static FILE *numbers_open(const char *name) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/slow", getenv("DRAX_NAMES"));
    FILE *slow = fopen(path, "re");
    if (slow) {
        char seconds[16];
        (void) sleep(fgets(seconds, sizeof seconds, slow) ? (unsigned) strtoul(seconds, nullptr, 10)
                                                          : SLOW_S);
        (void) fclose(slow);
    }
    snprintf(path, sizeof path, "%s/%s", getenv("DRAX_NAMES"), name);
    return fopen(path, "re");
}

__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *service,
                                                       const struct addrinfo *hints,
                                                       struct addrinfo **out) {
    resolve_fn *real;
    *(void **) &real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (!name || !strstr(name, ".test"))
        return real(name, service, hints, out);
    FILE *file = numbers_open(name);
    if (!file)
        return EAI_NONAME;
    /* The lists can be joined, because glibc's freeaddrinfo frees each element by itself. */
    int rc = EAI_NONAME;
    char number[INET6_ADDRSTRLEN + 1];
    while (fgets(number, sizeof number, file)) {
        *strchrnul(number, '\n') = '\0';
        if (real(number, service, hints, out) != 0)
            continue;
        rc = 0;
        while (*out)
            out = &(*out)->ai_next;
    }
    (void) fclose(file);
    return rc;
}
