/* http1_parser.h: one interface for llhttp and for its predecessor http-parser, which is no longer
 * maintained, and is used only on systems without llhttp. Their callbacks are the same, and so are
 * the parser's fields `data` and `http_minor`. */
#ifndef DRAX_ACTORS_ETCD_HTTP1_PARSER_H
#define DRAX_ACTORS_ETCD_HTTP1_PARSER_H

#include <stdbool.h>
#include <stddef.h>

#ifdef DRAX_LLHTTP
#include <llhttp.h>

typedef llhttp_t parser_t;
typedef llhttp_settings_t parser_callbacks_t;

/* `callbacks` must outlive the parser. */
#define parser_init(parser, callbacks) llhttp_init(parser, HTTP_REQUEST, callbacks)
/* A callback that returns this result makes parser_run return. */
#define parser_pause(parser) HPE_PAUSED
#define parser_method(parser) llhttp_method_name((parser)->method)
#define parser_keeps_alive(parser) llhttp_should_keep_alive(parser)
/* By an error or by a pause. */
#define parser_has_stopped(parser) (llhttp_get_errno(parser) != HPE_OK)
/* Whether on_headers_complete has returned an error. */
#define parser_head_failed(parser) (llhttp_get_errno(parser) == HPE_CB_HEADERS_COMPLETE)

/* Returns the number of bytes that were used. `callbacks` are those of parser_init. */
static inline size_t parser_run(parser_t *self, const parser_callbacks_t *callbacks,
                                const char *data, size_t size) {
    (void) callbacks;
    bool stopped = llhttp_execute(self, data, size) != HPE_OK;
    return stopped ? (size_t) (llhttp_get_error_pos(self) - data) : size;
}

#else
#include <http_parser.h>

typedef http_parser parser_t;
typedef http_parser_settings parser_callbacks_t;

#define parser_init(parser, callbacks) http_parser_init(parser, HTTP_REQUEST)
#define parser_pause(parser) (http_parser_pause(parser, 1), 0)
#define parser_method(parser) http_method_str((parser)->method)
#define parser_keeps_alive(parser) http_should_keep_alive(parser)
#define parser_has_stopped(parser) (HTTP_PARSER_ERRNO(parser) != HPE_OK)
#define parser_head_failed(parser) (HTTP_PARSER_ERRNO(parser) == HPE_CB_headers_complete)
#define parser_run http_parser_execute

#endif
#endif
