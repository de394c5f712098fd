/* conversion.c: see conversion.h. */
#include "store/etcd/conversion.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/error.h"
#include "broker/log.h"

int conversion_fail(conversion_t *self, int rc, const char *format, ...) {
    va_list arguments;
    if (self->problem[0])
        return rc;
    va_start(arguments, format);
    (void) vsnprintf(self->problem, sizeof self->problem, format, arguments);
    va_end(arguments);
    return rc;
}

int conversion_damaged(conversion_t *self, const char *what) {
    return conversion_fail(self, DRAX_ECORRUPT, "damaged: %s", what);
}

void conversion_warn(const conversion_t *self, const char *format, ...) {
    char text[CONVERSION_TEXT_BYTES];
    va_list arguments;
    if (!self->observer.warn)
        return;
    va_start(arguments, format);
    (void) vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    self->observer.warn(self->observer.warn_hint, text);
}

void conversion_progress(const conversion_t *self, unsigned from, unsigned to, uint64_t done,
                         uint64_t total) {
    if (!self->observer.progress)
        return;
    unsigned part = self->to_percent ? self->to_percent - self->from_percent : 100;
    unsigned percent = done < total ? from + (unsigned) ((to - from) * done / total) : to;
    self->observer.progress(self->observer.progress_hint,
                            self->from_percent + percent * part / 100);
}

shown_t conversion_show(slice_t bytes) {
    shown_t shown;
    (void) log_escape(shown.text, sizeof shown.text, bytes.data, bytes.size);
    return shown;
}
