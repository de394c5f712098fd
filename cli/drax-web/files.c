/* files.c: serves the files of page/, which are embedded in the program. The path of a request
 * never reaches a file system. */
#include <string.h>

#include "cli/drax-web/web.h"

#define SCRIPT "text/javascript; charset=utf-8"

static const struct {
    const char *path, *type;
    const unsigned char *text;
} files[] = {
    // clang-format off
    {"/index.html", "text/html; charset=utf-8", (const unsigned char[]){
#embed "page/index.html" suffix(, 0)
    }},
    {"/style.css", "text/css; charset=utf-8", (const unsigned char[]){
#embed "page/style.css" suffix(, 0)
    }},
    {"/icon.svg", "image/svg+xml", (const unsigned char[]){
#embed "page/icon.svg" suffix(, 0)
    }},
    {"/main.js", SCRIPT, (const unsigned char[]){
#embed "page/main.js" suffix(, 0)
    }},
    {"/dom.js", SCRIPT, (const unsigned char[]){
#embed "page/dom.js" suffix(, 0)
    }},
    {"/ask.js", SCRIPT, (const unsigned char[]){
#embed "page/ask.js" suffix(, 0)
    }},
    {"/text.js", SCRIPT, (const unsigned char[]){
#embed "page/text.js" suffix(, 0)
    }},
    {"/cluster.js", SCRIPT, (const unsigned char[]){
#embed "page/cluster.js" suffix(, 0)
    }},
    {"/picture.js", SCRIPT, (const unsigned char[]){
#embed "page/picture.js" suffix(, 0)
    }},
    {"/plots.js", SCRIPT, (const unsigned char[]){
#embed "page/plots.js" suffix(, 0)
    }},
    {"/grants.js", SCRIPT, (const unsigned char[]){
#embed "page/grants.js" suffix(, 0)
    }},
    {"/history.js", SCRIPT, (const unsigned char[]){
#embed "page/history.js" suffix(, 0)
    }},
    {"/json.js", SCRIPT, (const unsigned char[]){
#embed "page/json.js" suffix(, 0)
    }},
    {"/keys.js", SCRIPT, (const unsigned char[]){
#embed "page/keys.js" suffix(, 0)
    }},
    {"/locks.js", SCRIPT, (const unsigned char[]){
#embed "page/locks.js" suffix(, 0)
    }},
    {"/sizes.js", SCRIPT, (const unsigned char[]){
#embed "page/sizes.js" suffix(, 0)
    }},
    {"/value.js", SCRIPT, (const unsigned char[]){
#embed "page/value.js" suffix(, 0)
    }},
    // clang-format on
};

void files_serve(exchange_t *exchange) {
    const char *path = strcmp(exchange->path, "/") == 0 ? "/index.html" : exchange->path;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(path, files[i].path) != 0)
            continue;
        exchange->type = files[i].type;
        fputs((const char *) files[i].text, exchange->body);
        return;
    }
    exchange->status = MHD_HTTP_NOT_FOUND;
    fputs("Not found. The available paths are /, /metrics, /livez and /readyz.\n", exchange->body);
}
