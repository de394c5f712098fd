/* etcd_signature.h: recognizes a snapshot file of etcd by its first bytes. */
#ifndef DRAX_BROKER_BASE_ETCD_SIGNATURE_H
#define DRAX_BROKER_BASE_ETCD_SIGNATURE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define ETCD_SIGNATURE_BYTES 12U

/* The file begins with the header of bbolt's page 0, whose kind is "meta" (store/etcd/bolt.h). */
static inline bool etcd_signature_matches(const uint8_t head[ETCD_SIGNATURE_BYTES]) {
    static const uint8_t signature[ETCD_SIGNATURE_BYTES] = {[8] = 4};
    return memcmp(head, signature, sizeof signature) == 0;
}

#endif
