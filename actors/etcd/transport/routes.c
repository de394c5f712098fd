/* routes.c: the tables of paths. */
#include "actors/etcd/transport/routes.h"

#define REFUSED(grpc, json, sentence)                                                              \
    {.kind = ROUTE_REFUSED,                                                                        \
     .grpc_path = "/etcdserverpb." grpc,                                                           \
     .json_path = (json),                                                                          \
     .code = GRPC_UNIMPLEMENTED,                                                                   \
     .text = "drax: " sentence}

#define HEALTH(name, its_shape, message)                                                           \
    {.kind = ROUTE_GRPC_HEALTH,                                                                    \
     .grpc_path = "/grpc.health.v1.Health/" name,                                                  \
     .shape = SHAPE_##its_shape,                                                                   \
     .request = &etcd__##message##__descriptor}

/* The first row that matches counts. */
static const route_t methods[] = {
#define ROW(id, name, its_shape, type, message, grpc, json)                                        \
    {.kind = ROUTE_METHOD,                                                                         \
     .grpc_path = (grpc),                                                                          \
     .json_path = (json),                                                                          \
     .method = ETCD_METHOD_##id,                                                                   \
     .shape = SHAPE_##its_shape,                                                                   \
     .request = &etcd__##message##__descriptor},
    ETCD_METHODS(ROW)
#undef ROW
        REFUSED("Maintenance/Hash", "/maintenance/hash",
                "the hash of etcd's database is not supported; use HashKV to compare the members"),
    REFUSED("Maintenance/Downgrade", "/maintenance/downgrade",
            "etcd's downgrade is not supported; see `drax-cli upgrade`"),
    HEALTH("Check", UNARY, health_check_request),
    HEALTH("Watch", RESPONSE_STREAM, health_check_request),
    HEALTH("List", UNARY, empty),
};

const route_t route_options = {.kind = ROUTE_OPTIONS};
static const route_t version = {.kind = ROUTE_VERSION};
static const route_t metrics = {.kind = ROUTE_METRICS};
static const route_t ready = {.kind = ROUTE_READY, .method = ETCD_METHOD_RANGE};
static const route_t alive = {.kind = ROUTE_ALIVE, .method = ETCD_METHOD_STATUS};

static bool starts_with(slice_t path, const char *prefix) {
    size_t size = strlen(prefix);
    return path.size >= size && memcmp(path.data, prefix, size) == 0;
}

static bool matches(slice_t path, const char *pattern) {
    if (!pattern || !starts_with(path, pattern))
        return false;
    size_t size = strlen(pattern);
    return size == path.size || pattern[size - 1] == '/';
}

/* Removes `folder` from the start of `path`, if more of the path follows. */
static bool folder_skip(slice_t *path, const char *folder) {
    size_t size = strlen(folder);
    if (path->size <= size || !starts_with(*path, folder) || path->data[size] != '/')
        return false;
    *path = (slice_t){path->data + size, path->size - size};
    return true;
}

static const route_t *method_find(slice_t path, bool grpc) {
    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++)
        if (matches(path, grpc ? methods[i].grpc_path : methods[i].json_path))
            return &methods[i];
    return NULL;
}

static const route_t *probe_find(slice_t path, slice_t target) {
    static const char serializable[] = "serializable=true";
    if (matches(path, "/health"))
        return memmem(target.data, target.size, serializable, strlen(serializable)) ? &alive
                                                                                    : &ready;
    if (matches(path, "/readyz"))
        return &ready;
    if (matches(path, "/livez"))
        return &alive;
    if (matches(path, "/metrics"))
        return &metrics;
    return matches(path, "/version") ? &version : NULL;
}

const route_t *route_find(slice_t target, bool *grpc) {
    const uint8_t *query = target.size ? memchr(target.data, '?', target.size) : NULL;
    slice_t path = {target.data, query ? (size_t) (query - target.data) : target.size};
    *grpc = false;
    if (folder_skip(&path, "/v3") || folder_skip(&path, "/v3beta") ||
        folder_skip(&path, "/v3alpha")) {
        if (starts_with(path, "/kv/lease/"))
            (void) folder_skip(&path, "/kv");
        return method_find(path, false);
    }
    const route_t *route = method_find(path, true);
    *grpc = route != NULL;
    return route ? route : probe_find(path, target);
}
