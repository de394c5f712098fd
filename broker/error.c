#include "broker/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *error_text(int code) {
    switch (code) {
#define X(name, number, text)                                                                      \
    case DRAX_##name:                                                                              \
        return text;
        DRAX_ERRORS(X)
#undef X
    case DRAX_OK:
        return "ok";
    default:
        return "unknown error";
    }
}

int error_of_errno(int error) {
    switch (error) {
    case ENOSPC:
    case EDQUOT:
        return DRAX_ENOSPC;
    case ENOMEM:
        return DRAX_ENOMEM;
    case EMFILE:
    case ENFILE:
        return DRAX_EMFILE;
    case EACCES:
    case EPERM:
        return DRAX_EACCES;
    default:
        return DRAX_EIO;
    }
}

int error_describe(int error, char *detail, size_t detail_size, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(detail, detail_size, format, arguments);
    va_end(arguments);
    if (size >= 0 && (size_t) size < detail_size)
        snprintf(detail + size, detail_size - (size_t) size, ": %s", strerror(error));
    return error_of_errno(error);
}
