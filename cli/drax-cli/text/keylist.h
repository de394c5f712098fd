/* keylist.h: the keys of a .env file, of a nested JSON object or of a directory, for import.
 *
 * These inputs are read completely before a key is written, so an invalid one changes nothing.
 * Whatever a reader skips, or could have read in another way, becomes a notice.
 */
#ifndef DRAX_CLI_KEYLIST_H
#define DRAX_CLI_KEYLIST_H

#include "cli/drax-cli/text/records.h"

#define KEYLIST_KEY_BYTES 4096u         /* the protocol's limit */
#define KEYLIST_VALUE_BYTES (16u << 20) /* the largest --max-request */
#define KEYLIST_TOTAL_BYTES (512u << 20)
#define KEYLIST_NAME_BYTES 120u

typedef enum {
    NOTICE_DUPLICATE,
    NOTICE_VARIABLE,
    NOTICE_QUOTES,
    NOTICE_COMMENT,
    NOTICE_BACKSLASH,
    NOTICE_NULL,
    NOTICE_ARRAY,
    NOTICE_HIDDEN,
    NOTICE_SPECIAL,
    NOTICE_LINK,
    NOTICE_COUNT
} notice_t;

/* A zeroed keylist_t is empty. */
typedef struct keylist {
    imported_t *items; /* each key and value is owned, and is followed by a NUL */
    size_t count, capacity, bytes;
    struct {
        size_t count;
        char first[KEYLIST_NAME_BYTES]; /* the key or file that caused the first one */
    } notices[NOTICE_COUNT];
    fault_t fault;
    char problem[400]; /* empty if there is none */
} keylist_t;

/* ---- readers; each returns false if it has set `problem` ---- */

/* Reads NAME=VALUE lines (dotenv.c). `line` is the number of the stream's next line. */
bool keylist_dotenv_read(keylist_t *self, FILE *file, uint64_t line);
/* `text` is one valid JSON object, ended by NUL (nested.c). */
bool keylist_nested_read(keylist_t *self, const char *text);
/* Reads each file below `path` as one key (directory.c). */
bool keylist_directory_read(keylist_t *self, const char *path);

/* ---- keylist.c ---- */

/* Copies the key and the value. Returns false if it has set `problem`. */
bool keylist_add(keylist_t *self, const char *key, size_t key_size, const void *value,
                 size_t value_size);
/* Sets `problem`, unless it is set already, and returns false. */
bool keylist_refuse(keylist_t *self, fault_t fault, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void keylist_notice(keylist_t *self, notice_t notice, const char *name, size_t name_size);
const char *keylist_notice_text(notice_t notice);

/* After a reader: sorts the keys, and keeps the last of each duplicate. Refuses an empty list. */
bool keylist_finish(keylist_t *self);
void keylist_end(keylist_t *self);

#endif
