/* grpc_client.c: see grpc_client.h. */
#include "cli/drax-cli/commands/import/grpc_client.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/x509/chain.h"

#define LIBRARY "libcurl.so.4"
#define OWN_TLS_LIBRARY "OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) "."
#define NO_STATUS (-1)
#define MALLOC_OVERHEAD_BYTES 16u
#define POLL_MS 2
#define STATUS_HEADER "grpc-status:"
#define MESSAGE_HEADER "grpc-message:"

#define FUNCTIONS(ROW)                                                                             \
    ROW(version_info)                                                                              \
    ROW(easy_init)                                                                                 \
    ROW(easy_setopt)                                                                               \
    ROW(multi_init)                                                                                \
    ROW(multi_add_handle)                                                                          \
    ROW(multi_perform)                                                                             \
    ROW(multi_poll)                                                                                \
    ROW(multi_info_read)                                                                           \
    ROW(multi_remove_handle)                                                                       \
    ROW(multi_cleanup)                                                                             \
    ROW(easy_cleanup)                                                                              \
    ROW(easy_strerror)                                                                             \
    ROW(slist_append)                                                                              \
    ROW(slist_free_all)

/* One framed message. */
typedef struct frame {
    uint8_t *data;
    size_t size, capacity;
} frame_t;

struct grpc {
    grpc_settings_t settings;
#define MEMBER(name) __typeof__(curl_##name) *(name);
    FUNCTIONS(MEMBER)
    __typeof__(SSL_CTX_set_cert_verify_callback) *verify_set; /* from libcurl's libssl */
    CURLM *multi; /* it and `curl` are NULL before the first call */
    CURL *curl;
    frame_t request, response;
    bool connected; /* the last call was answered, so its connection should be open */
    int shortage; /* why the response is not kept: GRPC_TOO_LARGE or GRPC_NO_SYSTEM; else GRPC_OK */
    size_t decoded_bytes;
    long status; /* the server's, or NO_STATUS */
    char problem[2 * CURL_ERROR_SIZE];
    char curl_problem[CURL_ERROR_SIZE];
};

static int fail(grpc_t *self, int code, const char *text) {
    snprintf(self->problem, sizeof self->problem, "%s", text);
    return code;
}

/* ---- receiving ---- */

static size_t body_received(char *data, size_t one, size_t size, void *hint) {
    grpc_t *self = hint;
    frame_t *frame = &self->response;
    (void) one;
    if (frame->size + size > GRPC_RESPONSE_BYTES)
        self->shortage = GRPC_TOO_LARGE;
    else if (!ARRAY_RESERVE(frame->data, frame->capacity, frame->size + size))
        self->shortage = GRPC_NO_SYSTEM;
    if (self->shortage != GRPC_OK || size == 0)
        return 0;
    memcpy(frame->data + frame->size, data, size);
    frame->size += size;
    return size;
}

/* libcurl passes trailers as headers. HTTP/2 has all names in lower case. */
static size_t header_received(char *data, size_t one, size_t size, void *hint) {
    grpc_t *self = hint;
    char line[CURL_ERROR_SIZE];
    (void) one;
    snprintf(line, sizeof line, "%.*s", (int) size, data);
    line[strcspn(line, "\r\n")] = '\0';
    if (strncmp(line, STATUS_HEADER, strlen(STATUS_HEADER)) == 0)
        self->status = strtol(line + strlen(STATUS_HEADER), NULL, 10);
    if (strncmp(line, MESSAGE_HEADER " ", strlen(MESSAGE_HEADER " ")) == 0)
        fail(self, 0, line + strlen(MESSAGE_HEADER " "));
    return size;
}

static int shortage_fail(grpc_t *self) {
    return fail(self, self->shortage,
                self->shortage == GRPC_TOO_LARGE ? "the response is too large" : "out of memory");
}

static int transfer_fail(grpc_t *self, CURLcode code) {
    if (self->shortage != GRPC_OK)
        return shortage_fail(self);
    fail(self, 0, self->curl_problem[0] ? self->curl_problem : self->easy_strerror(code));
    switch (code) {
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_URL_MALFORMAT:
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CONNECT_ERROR:
        return GRPC_MISCONFIGURED;
    default:
        return GRPC_UNREACHABLE;
    }
}

static void *decoded_alloc(void *hint, size_t size) {
    grpc_t *self = hint;
    self->decoded_bytes += size + MALLOC_OVERHEAD_BYTES;
    bool allowed = self->decoded_bytes <= GRPC_DECODED_BYTES;
    void *memory = allowed ? malloc(size) : NULL;
    if (!memory)
        self->shortage = allowed ? GRPC_NO_SYSTEM : GRPC_TOO_LARGE;
    return memory;
}

static void decoded_free(void *hint, void *memory) {
    (void) hint;
    free(memory);
}

/* protobuf-c recurses only as deep as the type nests, and no response that is used here contains a
 * message of its own type. */
static int response_decode(grpc_t *self, const ProtobufCMessageDescriptor *type, void **out) {
    const frame_t *frame = &self->response;
    if (self->status > GRPC_OK && self->status < GRPC_CODE_END)
        return (int) self->status;
    if (self->status != GRPC_OK || frame->size < GRPC_PREFIX_BYTES ||
        grpc_prefix_compressed(frame->data) ||
        grpc_prefix_size(frame->data) != frame->size - GRPC_PREFIX_BYTES)
        return fail(self, GRPC_MISCONFIGURED, "the server did not send a gRPC response");
    ProtobufCAllocator allocator = {decoded_alloc, decoded_free, self};
    self->decoded_bytes = 0;
    *out = protobuf_c_message_unpack(type, &allocator, frame->size - GRPC_PREFIX_BYTES,
                                     frame->data + GRPC_PREFIX_BYTES);
    if (*out)
        return GRPC_OK;
    if (self->shortage != GRPC_OK)
        return shortage_fail(self);
    return fail(self, GRPC_INTERNAL, "the response is not valid protobuf");
}

void grpc_response_free(void *response) {
    protobuf_c_message_free_unpacked(response, NULL);
}

/* ---- connecting ---- */

static bool function_load(void *library, const char *name, void *out) {
    void *function = dlsym(library, name);
    memcpy(out, (const void *) &function, sizeof function);
    return function != NULL;
}

static bool library_load(grpc_t *self) {
    void *library = dlopen(LIBRARY, RTLD_NOW);
#define LOAD(name) &&function_load(library, "curl_" #name, (void *) &self->name)
    if (library)
        (void) function_load(library, "SSL_CTX_set_cert_verify_callback",
                             (void *) &self->verify_set);
    return library FUNCTIONS(LOAD);
}

static CURLcode tls_prepare(CURL *curl, void *context, void *hint) {
    (void) curl;
    ((const grpc_t *) hint)->verify_set(context, chain_verify, NULL);
    return CURLE_OK;
}

/* A libcurl that uses another TLS library than drax-cli keeps its own rules for chains. Either way,
 * libcurl checks the server's name. */
static void verification_choose(grpc_t *self) {
    const char *tls = self->version_info(CURLVERSION_NOW)->ssl_version;
    if (!self->verify_set || !tls || strncmp(tls, OWN_TLS_LIBRARY, strlen(OWN_TLS_LIBRARY)) != 0)
        return;
    self->easy_setopt(self->curl, CURLOPT_SSL_CTX_FUNCTION, tls_prepare);
    self->easy_setopt(self->curl, CURLOPT_SSL_CTX_DATA, self);
}

/* The scheme to put before the URL. */
static const char *scheme_missing(const grpc_settings_t *settings) {
    if (strstr(settings->url, "://"))
        return "";
    return settings->ca || settings->cert ? "https://" : "http://";
}

static int curl_open(grpc_t *self) {
    const grpc_settings_t *settings = &self->settings;
    if (!library_load(self))
        return fail(self, GRPC_NO_SYSTEM, "cannot load " LIBRARY "; install the package libcurl4");
    self->multi = self->multi ? self->multi : self->multi_init();
    CURL *curl = self->curl = self->multi ? self->easy_init() : NULL;
    if (!curl)
        return fail(self, GRPC_NO_SYSTEM, "out of memory");
#if CURL_AT_LEAST_VERSION(7, 85, 0)
    self->easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
#else
    self->easy_setopt(curl, CURLOPT_PROTOCOLS, (long) (CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
    self->easy_setopt(curl, CURLOPT_PROXY, ""); /* an HTTP proxy cannot pass gRPC on */
    self->easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long) settings->timeout_ms);
    self->easy_setopt(curl, CURLOPT_ERRORBUFFER, self->curl_problem);
    self->easy_setopt(curl, CURLOPT_WRITEFUNCTION, body_received);
    self->easy_setopt(curl, CURLOPT_WRITEDATA, self);
    self->easy_setopt(curl, CURLOPT_HEADERFUNCTION, header_received);
    self->easy_setopt(curl, CURLOPT_HEADERDATA, self);
    self->easy_setopt(curl, CURLOPT_SSLCERT, settings->cert);
    self->easy_setopt(curl, CURLOPT_SSLKEY, settings->key);
    if (settings->ca) { /* then no other authority is trusted */
        self->easy_setopt(curl, CURLOPT_CAINFO, settings->ca);
        self->easy_setopt(curl, CURLOPT_CAPATH, (const char *) NULL);
    }
    verification_choose(self);
    return GRPC_OK;
}

/* ---- calling ---- */

static bool request_set(grpc_t *self, const grpc_request_t *request) {
    const char *base = self->settings.url;
    frame_t *frame = &self->request;
    size_t size = protobuf_c_message_get_packed_size(request->message);
    if (!ARRAY_RESERVE(frame->data, frame->capacity, GRPC_PREFIX_BYTES + size))
        return false;
    grpc_prefix_write(frame->data, size);
    frame->size = GRPC_PREFIX_BYTES +
                  protobuf_c_message_pack(request->message, frame->data + GRPC_PREFIX_BYTES);
    assert(request->path[0] == '/');
    const char *path = request->path + (base[0] && base[strlen(base) - 1] == '/');
    char *url;
    if (asprintf(&url, "%s%s%s", scheme_missing(&self->settings), base, path) < 0)
        return false;
    CURLcode code = self->easy_setopt(self->curl, CURLOPT_URL, url);
    free(url);
    self->easy_setopt(self->curl, CURLOPT_POSTFIELDSIZE, (long) self->request.size);
    self->easy_setopt(self->curl, CURLOPT_POSTFIELDS, self->request.data);
    return code == CURLE_OK;
}

/* NULL if out of memory. */
static struct curl_slist *headers_new(const grpc_t *self, const char *token) {
    char *line;
    if (asprintf(&line, "token: %s", token ? token : "") < 0) /* libcurl omits an empty header */
        return NULL;
    struct curl_slist *headers = self->slist_append(NULL, line);
    free(line);
    if (headers && self->slist_append(headers, "content-type: " GRPC_CONTENT_TYPE) &&
        self->slist_append(headers, "te: trailers"))
        return headers;
    self->slist_free_all(headers);
    return NULL;
}

/* As curl_easy_perform, which in libcurl 7.88 often sleeps for a second although it has already
 * read the end of the response. */
static CURLcode perform(grpc_t *self) {
    int running = 0, left;
    if (self->multi_add_handle(self->multi, self->curl) != CURLM_OK)
        return CURLE_OUT_OF_MEMORY;
    while (self->multi_perform(self->multi, &running) == CURLM_OK && running)
        (void) self->multi_poll(self->multi, NULL, 0, POLL_MS, NULL);
    const CURLMsg *message = self->multi_info_read(self->multi, &left);
    CURLcode result = message ? message->data.result : CURLE_OUT_OF_MEMORY;
    (void) self->multi_remove_handle(self->multi, self->curl);
    return result;
}

/* A new connection without TLS must begin with HTTP/2 ("prior knowledge"). But libcurl 7.88 then
 * sends the preface again if it reuses a connection, so only new connections get that option. */
static CURLcode transfer(grpc_t *self) {
    long version = self->connected ? CURL_HTTP_VERSION_2 : CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE;
    self->response.size = 0;
    self->shortage = GRPC_OK;
    self->status = NO_STATUS;
    self->problem[0] = self->curl_problem[0] = '\0';
    self->easy_setopt(self->curl, CURLOPT_HTTP_VERSION, version);
    self->easy_setopt(self->curl, CURLOPT_FRESH_CONNECT, (long) !self->connected);
    CURLcode result = perform(self);
    self->connected = result == CURLE_OK && self->status >= 0;
    return result;
}

static int call_make(grpc_t *self, const grpc_request_t *request, const char *token,
                     void **response) {
    int code = self->curl ? GRPC_OK : curl_open(self);
    if (code != GRPC_OK)
        return code;
    struct curl_slist *headers = request_set(self, request) ? headers_new(self, token) : NULL;
    if (!headers)
        return fail(self, GRPC_NO_SYSTEM, "out of memory");
    self->easy_setopt(self->curl, CURLOPT_HTTPHEADER, headers);
    bool reused = self->connected;
    CURLcode result = transfer(self);
    /* The server may have closed the connection. */
    if (reused && !self->connected && self->shortage != GRPC_TOO_LARGE)
        result = transfer(self);
    self->easy_setopt(self->curl, CURLOPT_HTTPHEADER, (struct curl_slist *) NULL);
    self->slist_free_all(headers);
    if (result != CURLE_OK && self->status <= GRPC_OK)
        return transfer_fail(self, result);
    return response_decode(self, request->response_type, response);
}

void *grpc_call(grpc_t *self, const grpc_request_t *request, const char *token, int *status) {
    void *response = NULL;
    *status = call_make(self, request, token, &response);
    assert((response != NULL) == (*status == GRPC_OK));
    return response;
}

const char *grpc_problem(const grpc_t *self) {
    return self->problem;
}

grpc_t *grpc_new(const grpc_settings_t *settings) {
    grpc_t *self = calloc(1, sizeof *self);
    if (self)
        self->settings = *settings;
    return self;
}

void grpc_destroy(grpc_t **client) {
    grpc_t *self = *client;
    *client = NULL;
    if (!self)
        return;
    if (self->curl)
        self->easy_cleanup(self->curl);
    if (self->multi)
        (void) self->multi_cleanup(self->multi);
    free(self->request.data);
    free(self->response.data);
    free(self);
}
