/* backup.c: snapshots for clients: the state, and all of it, chunk by chunk.
 *
 *   snapshot(0, 0)     waits for a flush of what is applied, as a first page does (view.c)
 *   snapshot(id, N)    chunk N of it, or the one before once more
 *
 * The chunks are those that peers get, of a session whose receiver is no peer: a node serves
 * BACKUP_SESSIONS of them at a time, and one more ends the one that has been idle longest.
 */
#include "actors/storage/internal.h"
#include "broker/pack/map.h"

static void chunk_pack(buffer_t *out, const message_snapshot_t *chunk, uint64_t revision) {
    slice_t bytes = payload_slice(chunk->payload);
    rpc_success(out);
    map_t map = map_begin(out);
    map_uint(&map, "snapshot", chunk->session);
    map_uint(&map, "chunk", chunk->chunk);
    pack_bin(map_entry(&map, "data"), bytes.data, bytes.size);
    map_bool(&map, "last", chunk->last);
    map_uint(&map, "revision", revision);
}

static const char *missing_text(const storage_actor_t *self, uint64_t now_ms) {
    if (space_ended_reads(&self->space, now_ms))
        return "the node has ended its snapshots because its disk is nearly full; read faster, or "
               "free disk space";
    return "no such snapshot; it was started on another node, or has expired";
}

int storage_backup_answer(storage_actor_t *self, const request_t *request, uint64_t now_ms,
                          buffer_t *out) {
    message_snapshot_t wanted = {
        .session = request->snapshot, .peer = BACKUP_PEER, .chunk = request->chunk};
    message_snapshot_t found = {.chunk = request->chunk};
    int rc = DRAX_EINVAL;
    if (request->snapshot || request->chunk == 0)
        rc = storage_snapshot_read(self, &found, &wanted, request->max_bytes, now_ms);
    switch (rc) {
    case 0:
        chunk_pack(out, &found, storage_snapshot_revision(self, found.session));
        payload_unref(&found.payload);
        return 0;
    case DRAX_ENOTFOUND:
        rpc_failure(out, RPC_INVALID_ARGUMENT, missing_text(self, now_ms));
        return 0;
    case DRAX_EINVAL:
        rpc_failure(out, RPC_INVALID_ARGUMENT,
                    "request the chunks of a snapshot in order, starting at 0");
        return 0;
    case DRAX_EUNSOUND:
        rpc_failure(out, RPC_UNAVAILABLE, "this node's state is damaged; ask another node");
        return 0;
    case DRAX_ENOMEM:
    case DRAX_EAGAIN:
        rpc_failure(out, RPC_UNAVAILABLE, error_text(rc));
        return 0;
    default:
        return storage_read_failed(self, rc, out);
    }
}
