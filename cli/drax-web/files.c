/* files.c: serves the files of page/, which the assembler embeds in the program. The path of a
 * request never reaches a file system. */
#include <string.h>

#include "cli/drax-web/web.h"

#define SCRIPT "text/javascript; charset=utf-8"

#define FILES(X)                                                                                   \
    X(index, html, "text/html; charset=utf-8")                                                     \
    X(style, css, "text/css; charset=utf-8")                                                       \
    X(icon, svg, "image/svg+xml")                                                                  \
    X(main, js, SCRIPT)                                                                            \
    X(dom, js, SCRIPT)                                                                             \
    X(text, js, SCRIPT)                                                                            \
    X(cluster, js, SCRIPT)                                                                         \
    X(picture, js, SCRIPT)                                                                         \
    X(plots, js, SCRIPT)                                                                           \
    X(history, js, SCRIPT)                                                                         \
    X(json, js, SCRIPT)                                                                            \
    X(keys, js, SCRIPT)                                                                            \
    X(sizes, js, SCRIPT)                                                                           \
    X(value, js, SCRIPT)

#define EMBED(name, suffix, type)                                                                  \
    __asm__(".pushsection .rodata\n"                                                               \
            "page_" #name ": .incbin \"" PAGE_FOLDER #name "." #suffix "\"\n"                      \
            ".byte 0\n"                                                                            \
            ".popsection");                                                                        \
    extern const char page_##name[] __attribute__((visibility("hidden")));
FILES(EMBED)

#define ROW(name, suffix, type) {"/" #name "." #suffix, type, page_##name},
static const struct {
    const char *path, *type, *text;
} files[] = {FILES(ROW)};

void files_serve(exchange_t *exchange) {
    const char *path = strcmp(exchange->path, "/") == 0 ? "/index.html" : exchange->path;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(path, files[i].path) != 0)
            continue;
        exchange->type = files[i].type;
        fputs(files[i].text, exchange->body);
        return;
    }
    exchange->status = MHD_HTTP_NOT_FOUND;
    fputs("Not found. The available paths are /, /metrics, /livez and /readyz.\n", exchange->body);
}
