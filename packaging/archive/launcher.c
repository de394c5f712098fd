/* launcher.c: starts a program of the archive with the archive's own C library.
 *
 * A dynamically linked program names its loader by an absolute path, so it cannot bring its own
 * loader and also be unpacked anywhere. Each file in the archive's bin/ is therefore this static
 * program, which executes the loader explicitly:
 *
 *   TOP/bin/NAME                    this program
 *   TOP/lib/drax/                   all libraries
 *   TOP/libexec/drax/NAME           the real program
 *   TOP/libexec/drax/loader/NAME    a link to the loader, which gives the process its name
 *
 * Invariants
 *  1. The environment is not changed, so a command that drax-cli runs uses the system's libraries.
 *  2. argv[0] is this file's resolved path. draxd starts its actors through that path, so they stay
 *     in the same release when a symbolic link to TOP is changed.
 *  3. That path hides a link's name, so a link named etcd runs `draxd etcd`.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#define EXIT_CANNOT_RUN 127
#define LOADER_WORDS 6

static _Noreturn void fail(const char *what) {
    (void) fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, what, strerror(errno));
    exit(EXIT_CANNOT_RUN);
}

/* Returns TOP/FOLDER/NAME for `own`, which is TOP/bin/ and a file name. */
static char *path_make(const char *own, const char *folder, const char *name) {
    char *path;
    if (asprintf(&path, "%.*s/../%s/%s", (int) (strrchr(own, '/') - own), own, folder, name) < 0)
        fail("cannot start");
    return path;
}

int main(int argc, char **argv) {
    char own[PATH_MAX];
    if (!realpath((const char *) getauxval(AT_EXECFN), own))
        fail("cannot find its own file");
    const char *name = strrchr(own, '/') + 1;
    char *loader = path_make(own, "libexec/drax/loader", name);
    char *first[LOADER_WORDS] = {strrchr(own, '/') + 1,
                                 "--library-path",
                                 path_make(own, "lib", "drax"),
                                 "--argv0",
                                 own,
                                 path_make(own, "libexec/drax", name)};
    char **words = (char **) calloc(LOADER_WORDS + (size_t) argc + 2, sizeof *words);
    if (!words)
        fail("cannot start");
    memcpy((void *) words, (const void *) first, sizeof first);
    char **next = words + LOADER_WORDS;
    if (strcmp(program_invocation_short_name, "etcd") == 0)
        *next++ = program_invocation_short_name;
    for (int i = 1; i < argc; i++)
        *next++ = argv[i];
    (void) execv(loader, words);
    fail(loader);
}
