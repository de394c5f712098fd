/* path.c: refuses a path that probably has a pasted character that its author did not see.
 *
 * Such a path is valid, so the node would create another directory than the one that was meant.
 * The character is not dropped, because an earlier release may have stored data under that name.
 * For the same reason, and so that every name can be used, a path that exists is never refused.
 */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "broker/config/internal.h"

/* Whether the character at `at` is probably a mistake. `before` is the kind of the previous one. */
static bool is_suspect(const char *path, const char *at, text_kind_t before) {
    text_character_t character = text_character(at);
    const char *next = at + character.size;
    bool at_end = at == path || !*next;
    switch (character.kind) {
    case TEXT_OTHER:
        return false;
    case TEXT_ASCII: /* an environment file can keep spaces and quotes, and no shell expands ~ */
        return (at_end && *at == ' ') ||
               (at == path && (strchr("\"'", *at) || strncmp(at, "~/", 2) == 0));
    case TEXT_QUOTE:
    case TEXT_DASH:
        return at_end;
    case TEXT_SPACE:
    case TEXT_INVISIBLE:
    case TEXT_LINE_END:
    case TEXT_LOOKALIKE:
        break;
    }
    /* Some scripts need such characters between their letters. */
    return at_end || at[-1] == '/' || *next == '/' ||
           (before != TEXT_OTHER && text_character(next).kind != TEXT_OTHER);
}

/* Whether `path` exists up to the end of the component that contains `at`. */
static bool component_exists(const char *path, const char *at) {
    char copy[LIMIT_PATH_BYTES];
    struct stat status;
    snprintf(copy, sizeof copy, "%.*s", (int) (at + strcspn(at, "/") - path), path);
    return lstat(copy, &status) == 0 || errno != ENOENT;
}

static bool suspect_find(const char *path, bool even_existing, char out[TEXT_HINT_BYTES]) {
    text_character_t character = {.kind = TEXT_ASCII};
    for (const char *at = path; *at; at += character.size) {
        bool suspect = is_suspect(path, at, character.kind);
        character = text_character(at);
        if (!suspect || (!even_existing && component_exists(path, at)))
            continue;
        const char *ascii = *at == ' ' ? "space" : *at == '~' ? "tilde" : "quote";
        snprintf(out, TEXT_HINT_BYTES, "U+%04X (%s)", (unsigned) character.code,
                 character.name ? character.name : ascii);
        return true;
    }
    return false;
}

bool path_mistyped(const char *path, char out[TEXT_HINT_BYTES]) {
    return suspect_find(path, false, out);
}

void settings_home_warn(const settings_t *self, const log_t *log) {
    char shown[LIMIT_PATH_BYTES], character[TEXT_HINT_BYTES];
    if (suspect_find(self->home, true, character))
        log_warning(log,
                    "the data directory's path '%s' contains %s. If that is a mistake, stop the "
                    "node and move the directory before you correct the setting",
                    log_escape(shown, sizeof shown, self->home, strlen(self->home)), character);
}
