/* secret.c: recognizes the contents of a secret file where its path belongs; see text.h. */
#include <ctype.h>
#include <string.h>
#include <unistd.h>

#include "broker/text/text.h"

/* One line of a secret file has more than this in base64. */
constexpr size_t ENCODED_BYTES_LEAST = 64;
/* Two in five characters of base64 are capitals, and far fewer of a path. */
constexpr size_t CAPITAL_PARTS = 5;
/* The last 64 characters of base64 have one slash on average, and those of a path have more. */
constexpr size_t SLASHES_MOST = 5;

/* Only the end counts, because a caller may have put the working directory before it. */
static bool ends_in_base64(const char *text) {
    size_t size = 0, capitals = 0, slashes = 0;
    for (const char *at = text + strlen(text); at > text; size++) {
        const unsigned char byte = (unsigned char) *--at;
        if (!isalnum(byte) && !isspace(byte) && !strchr("+/=", byte))
            break;
        capitals += isupper(byte) != 0;
        slashes += byte == '/' && size < ENCODED_BYTES_LEAST;
    }
    return size >= ENCODED_BYTES_LEAST && capitals >= size / CAPITAL_PARTS &&
           slashes <= SLASHES_MOST;
}

/* The names are for text whose quotes a shell has removed. */
static bool has_secret_line(const char *text) {
    static const char *const marks[] = {
        "= \"", "=\"", "node = ", "server = ", "key = ", "-----BEGIN "};
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        if (strstr(text, marks[i]))
            return true;
    return false;
}

bool text_is_secret(const char *text) {
    return (has_secret_line(text) || ends_in_base64(text)) && access(text, F_OK) != 0;
}
