/* leveldb_error.c: converts LevelDB's error messages to error codes. Owns nothing. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"

/* LevelDB reports errors only as text: "<class>: <context>: <strerror>". The last part depends on
 * the locale of the process. */
static bool text_has(const char *text, int error) {
    return strstr(text, strerror(error)) != NULL;
}

int kv_leveldb_error(char *text) {
    int code = DRAX_EIO;
    if (!text)
        return 0;
    if (text_has(text, ENOSPC) || text_has(text, EDQUOT))
        code = DRAX_ENOSPC;
    else if (text_has(text, EMFILE) || text_has(text, ENFILE))
        code = DRAX_EMFILE;
    else if (text_has(text, EACCES) || text_has(text, EPERM))
        code = DRAX_EACCES;
    else if (strncmp(text, "Corruption", 10) == 0 || strncmp(text, "NotFound", 8) == 0)
        code = DRAX_ECORRUPT; /* the C API never reports an absent key as an error */
    else if (strstr(text, "/LOCK: ") && text_has(text, EAGAIN))
        code = DRAX_EINUSE;
    else if (strstr(text, "does not exist (create_if_missing is false)"))
        code = DRAX_ENOTFOUND;
    leveldb_free(text);
    return code;
}

void kv_leveldb_damaged(void *store, const char *path, const char *reason) {
    kv_leveldb_t *self = store;
    pthread_mutex_lock(&self->detail_lock);
    (void) snprintf(self->detail, sizeof self->detail, "%s: %s", path, reason);
    pthread_mutex_unlock(&self->detail_lock);
}

int kv_leveldb_failure(const kv_leveldb_t *self, char *text) {
    if (text)
        kv_leveldb_damaged((void *) self, self->directory, text);
    return kv_leveldb_error(text);
}
