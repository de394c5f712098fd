/* compare.c: see compare.h. */
#include "store/state/writes/compare.h"

#include <assert.h>

#include "broker/error.h"
#include "store/state/reads/page.h"
#include "store/state/reads/span.h"

static bool order_holds(compare_op_t op, int order) {
    switch (op) {
    case COMPARE_EQUAL:
        return order == 0;
    case COMPARE_UNEQUAL:
        return order != 0;
    case COMPARE_LESS:
        return order < 0;
    default:
        return order > 0;
    }
}

static int number_order(uint64_t a, uint64_t b) {
    return a < b ? -1 : a > b;
}

static uint64_t target_number(compare_target_t target, const record_t *record) {
    switch (target) {
    case COMPARE_INDEX:
        return record->index;
    case COMPARE_VERSION:
        return record->version;
    case COMPARE_CREATED:
        return record->created;
    case COMPARE_LEASE:
        return record->lease;
    case COMPARE_ALIAS:
        return alias_rank(record_alias(record));
    default:
        assert(target == COMPARE_EXISTS);
        return 1;
    }
}

/* `record` is NULL if the key does not exist. */
static bool compare_holds(const compare_t *compare, const record_t *record) {
    if (compare->target != COMPARE_VALUE) {
        uint64_t none = compare->target == COMPARE_ALIAS ? alias_rank(0) : 0;
        uint64_t number = record ? target_number(compare->target, record) : none;
        return order_holds(compare->op, number_order(number, compare->number));
    }
    if (!record)
        return compare->op == COMPARE_UNEQUAL;
    return order_holds(compare->op, kv_key_compare(record->value, compare->value));
}

static int key_compare(state_t *self, const compare_t *compare, bool *holds) {
    user_t user;
    size_t bytes = compare->target == COMPARE_VALUE ? compare->value.size + 1 : 0;
    int rc = user_start_load(self, compare->key, bytes, &user); /* they decide the order */
    if (rc == 0)
        *holds = compare_holds(compare, user.exists ? &user.record : NULL);
    return rc;
}

/* Compares the pair at which the walk stands. Only a compare of the value reads a large value, and
 * then its bytes count as keys, because otherwise a small transaction could read gigabytes. */
static int pair_compare(state_t *self, merge_t *walk, const compare_t *compare, bool *holds) {
    record_t record;
    if (record_parse(walk->value, &record))
        return DRAX_ECORRUPT;
    bool valued = compare->target == COMPARE_VALUE;
    size_t value_size = valued ? record.value.size + walk->size - walk->value.size : 0;
    size_t read_size = walk->key.size + (valued ? walk->size : walk->value.size);
    int rc = page_keys_take(self, 1 + value_size / LIMIT_KEY_COST_BYTES);
    if (rc == 0)
        rc = budget_effort(&self->budget, LIMIT_KEY_COST_BYTES + read_size);
    if (rc == 0 && valued)
        rc = merge_whole(walk);
    if (rc == 0 && valued && record_parse(walk->value, &record))
        rc = DRAX_ECORRUPT;
    if (rc == 0)
        *holds = compare_holds(compare, &record);
    return rc;
}

/* Holds if the compare holds for each key of the range. An empty range counts as a missing key. */
static int range_compare(state_t *self, const compare_t *compare, bool *holds) {
    span_t span;
    merge_t walk;
    span_of_range(&span, compare->key, compare->end);
    *holds = compare_holds(compare, NULL);
    int rc = page_keys_take(self, COST_SCAN_KEYS);
    if (rc || span_is_empty(&span))
        return rc;
    state_walk_range(self, &walk, record_key(&span.start), record_key(&span.end));
    rc = range_tombstones_seek(&self->tombstones, &walk, record_key(&span.start));
    while (rc == 0 && walk.valid) {
        rc = pair_compare(self, &walk, compare, holds);
        if (rc || !*holds || compare->target == COMPARE_EXISTS) /* one key decides that target */
            break;
        rc = range_tombstones_next(&self->tombstones, &walk);
    }
    merge_close(&walk);
    return rc;
}

int compares_check(state_t *self, slice_t compares, bool *hold) {
    txn_list_t list;
    compare_t compare;
    *hold = true;
    int rc = txn_list_open(&list, compares);
    while (rc == 0 && *hold && txn_compare_next(&list, &compare) == 1)
        rc = (compare.is_range ? range_compare : key_compare)(self, &compare, hold);
    return rc;
}
