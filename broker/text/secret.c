/* secret.c: recognizes the contents of a secret file where its path belongs; see text.h. */
#include <string.h>
#include <unistd.h>

#include "broker/text/text.h"

constexpr size_t Z85_KEY_BYTES = 40;

static const char *const marks[] = {
    /* The names are for text whose quotes a shell has removed. */
    "= \"",
    "=\"",
    "node = ",
    "server = ",
    "key = ",
    "-----BEGIN ",
    /* In base64, the beginnings of the files and of their lines: */
    "IyBUaGUgc2VjcmV0", /* # The secret */
    "IyBDcmVkZW50aWFs", /* # Credential */
    "bm9kZSA9",         /* node = */
    "c2VydmVyID0g",     /* server = */
    "ZW5kcG9pbnRzID0g", /* endpoints = */
    "cHVibGljLWtl",     /* public-ke */
    "c2VjcmV0LWtl",     /* secret-ke */
    "LS0tLS1CRUdJ",     /* -----BEGI */
};

/* A public and a secret key. A caller may have put the working directory before them. */
static bool ends_in_key_pair(const char *text) {
    const char *space = strrchr(text, ' ');
    return space && strlen(space + 1) == Z85_KEY_BYTES &&
           (size_t) (space - text) >= Z85_KEY_BYTES &&
           !memchr(space - Z85_KEY_BYTES, ' ', Z85_KEY_BYTES) && strpbrk(text, "^!*?&<>{}%$#");
}

bool text_is_secret(const char *text) {
    bool found = ends_in_key_pair(text);
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        found = found || strstr(text, marks[i]);
    return found && access(text, F_OK) != 0;
}
