/* test_client_cache.c: libdrax's cache follows its directory without being read. */
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "cli/libdrax/limits.h"
#include "drax.h"
#include "tests/unit/cli/client_helper.h"

#define PATIENCE_MS 20000

static void pairs_pack(buffer_t *out, const char *key, bool more) {
    pack_str(out, "pairs");
    pack_array(out, 1);
    pack_map(out, 1);
    pack_str(out, "key");
    pack_str(out, key);
    pack_str(out, "more");
    pack_bool(out, more);
}

/* Sends one revision, which changes `count` keys. Their names are the numbers from `first` on. */
static void events_follow(gateway_t *self, const char *type, uint64_t index, unsigned first,
                          unsigned count) {
    buffer_t *out = notification(self, 2);
    answer_number(out, "next", index + 1);
    pack_str(out, "events");
    pack_array(out, count);
    for (unsigned i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "%u", first + i);
        pack_map(out, 3);
        pack_str(out, "type");
        pack_str(out, type);
        pack_str(out, "key");
        pack_str(out, key);
        answer_number(out, "index", index);
    }
}

typedef struct {
    gateway_t *gateway;
    drax_t *drax;
    drax_cache_t *cache;
} fixture_t;

static fixture_t begin(gateway_script_fn *script) {
    fixture_t f = {.gateway = gateway_start(script, 0)};
    assert_int_equal(drax_new(&f.drax, f.gateway->address), 0);
    assert_int_equal(drax_cache_new(f.drax, "", 0, &f.cache), 0);
    return f;
}

static void end(fixture_t *f) {
    drax_cache_destroy(&f->cache);
    drax_destroy(&f->drax);
    assert_int_equal(f->gateway->malformed, 0);
    gateway_stop(&f->gateway);
}

/* The gateway has sent what follows its earlier answers before it answers this call. */
static void round_trip(fixture_t *f) {
    assert_int_equal(drax_get(f->drax, "k", 1, NULL, NULL), 0);
}

static void requests_await(fixture_t *f, method_t method, size_t wanted) {
    uint64_t end_ms = clock_now_ms() + PATIENCE_MS;
    for (size_t at = 0; wanted > 0;) {
        assert_true(clock_now_ms() < end_ms);
        if (at < gateway_count(f->gateway))
            wanted -= gateway_entry(f->gateway, at++).method == method;
        else
            round_trip(f);
    }
    round_trip(f);
}

/* Compares the changes with a text such as "restart +a -b at 9". Returns the next cursor. */
static uint64_t changes_expect(drax_cache_t *cache, uint64_t cursor, const char *wanted) {
    drax_changes_t *changes;
    char text[256];
    int size = 0;
    assert_int_equal(drax_cache_changes(cache, cursor, &changes), 0);
    assert_in_range(changes->count, 0, 8);
    for (size_t i = 0; i < changes->count; i++) {
        const drax_event_t *event = &changes->events[i];
        const char *mark = event->type == DRAX_EVENT_DELETE ? "-" : "+";
        size +=
            sprintf(text + size, "%s%.*s ", event->type == DRAX_EVENT_RESTART ? "restart" : mark,
                    (int) event->key_size, (const char *) event->key);
    }
    sprintf(text + size, "at %u", (unsigned) changes->revision);
    cursor = changes->cursor;
    drax_changes_destroy(&changes);
    assert_string_equal(text, wanted);
    return cursor;
}

/* Each call of `exists` makes the next thing happen to the watch. */
static gateway_action_t cache_script(gateway_t *self, const request_t *request, buffer_t *out) {
    size_t watches = 0, step = 0;
    for (size_t i = 0; i < gateway_count(self); i++) {
        watches += gateway_entry(self, i).method == METHOD_WATCH_TREE;
        step += gateway_entry(self, i).method == METHOD_EXISTS;
    }
    if (request->method == METHOD_WATCH_TREE) {
        answer_begin(out, request->msgid, 4);
        answer_number(out, "watch", WATCH_ID);
        answer_number(out, "next", 300 * watches);
        pairs_pack(out, watches == 1 ? "a" : "b", watches > 1);
        return GATEWAY_ANSWER;
    }
    if (request->method != METHOD_EXISTS)
        return gateway_serve(self, request, out);
    if (step == 1) {
        for (uint64_t index = 300; index < 400; index++)
            events_follow(self, "put", index, 9, 1);
        events_follow(self, "delete", 400, 0, 1);
    } else if (step == 2) {
        events_follow(self, "delete", 401, 10, 2 + CLIENT_CACHE_DELETIONS);
    } else if (step == 3) {
        answer_number(notification(self, 1), "compacted", 500);
    } else {
        pairs_pack(notification(self, 2), "c", false);
    }
    return gateway_serve(self, request, out);
}

static void cache_step(fixture_t *f) {
    assert_int_equal(drax_exists(f->drax, "k", 1, NULL, NULL), 0);
    round_trip(f);
}

static void test_cache(void **state) {
    (void) state;
    drax_changes_t *none;
    fixture_t f = begin(cache_script);
    assert_int_equal(drax_cache_changes(f.cache, 0, &none), DRAX_ERR_TIMEOUT);
    requests_await(&f, METHOD_WATCH_TREE, 1);
    uint64_t cursor = changes_expect(f.cache, 0, "restart +a at 299");

    /* It returns credit without being read, and keeps the last change of each key. */
    cache_step(&f);
    round_trip(&f);
    round_trip(&f);
    assert_int_equal(gateway_credit(f.gateway), 96);
    (void) changes_expect(f.cache, cursor, "+9 -0 at 400");
    cursor = changes_expect(f.cache, cursor, "+9 -0 at 400");
    cursor = changes_expect(f.cache, cursor, "at 400");

    /* It forgets deleted keys when there are too many. */
    cache_step(&f);
    cursor = changes_expect(f.cache, cursor, "restart +a +9 at 401");

    /* It loads the directory again by itself, and serves the old keys until all have arrived. */
    cache_step(&f);
    requests_await(&f, METHOD_WATCH_TREE, 2);
    cursor = changes_expect(f.cache, cursor, "at 401");
    cache_step(&f);
    (void) changes_expect(f.cache, cursor, "restart +b +c at 599");
    end(&f);
}

static void test_cache_reports_the_end_of_its_watch(void **state) {
    (void) state;
    drax_changes_t *none;
    fixture_t f = begin(gateway_serve);
    requests_await(&f, METHOD_WATCH_TREE, 1);
    assert_int_equal(drax_cache_changes(f.cache, 0, &none), DRAX_ERR_PROTOCOL);
    assert_null(none);
    end(&f);
}

static atomic_bool quorum;
static _Atomic uint64_t copy_revision;

/* A node that answers stale reads of the directory "d", and has the key "old" in its copy. */
static gateway_action_t outage_script(gateway_t *self, const request_t *request, buffer_t *out) {
    if (request->method == METHOD_WATCH_TREE && !quorum)
        return gateway_unavailable(self, request, out);
    if (request->method == METHOD_WATCH_TREE) {
        answer_begin(out, request->msgid, 4);
        answer_number(out, "watch", gateway_count(self));
        answer_number(out, "next", 51);
        pairs_pack(out, "new", false);
        return GATEWAY_ANSWER;
    }
    if (request->method != METHOD_RANGE || !request->stale ||
        slice_compare(request->key, slice_of_text("d/")) != 0 ||
        slice_compare(request->end, slice_of_text("d0")) != 0)
        return gateway_serve(self, request, out);
    answer_begin(out, request->msgid, 3);
    answer_number(out, "revision", copy_revision);
    pairs_pack(out, "old", false);
    return GATEWAY_ANSWER;
}

static fixture_t outage_begin(uint64_t revision) {
    quorum = false;
    copy_revision = revision;
    fixture_t f = {.gateway = gateway_start(outage_script, 0)};
    f.drax = client(f.gateway->address, 200); /* the cache waits for half of that */
    assert_int_equal(drax_cache_new(f.drax, DRAX_TEXT("d"), &f.cache), 0);
    assert_int_equal(drax_timeout_set(f.drax, PATIENCE_MS), 0);
    return f;
}

/* Drives the client until the gateway has answered a request of this method. */
static void answer_await(fixture_t *f, method_t method) {
    size_t at = 0;
    for (uint64_t end_ms = clock_now_ms() + PATIENCE_MS;; (void) drax_poll(f->drax, 10)) {
        assert_true(clock_now_ms() < end_ms);
        if (at == gateway_count(f->gateway))
            continue;
        if (gateway_entry(f->gateway, at++).method == method)
            break;
    }
    round_trip(f);
}

static void test_cache_starts_from_a_stale_read_during_an_outage(void **state) {
    (void) state;
    uint64_t counter = 0;
    fixture_t f = outage_begin(40);
    drax_cache_counter_set(f.cache, &counter);
    answer_await(&f, METHOD_RANGE);
    uint64_t cursor = changes_expect(f.cache, 0, "restart +old at 40");
    assert_int_equal(counter, 1);
    quorum = true;
    for (uint64_t end_ms = clock_now_ms() + PATIENCE_MS; counter == 1; (void) drax_poll(f.drax, 10))
        assert_true(clock_now_ms() < end_ms);
    (void) changes_expect(f.cache, cursor, "restart +new at 50");
    end(&f);
}

static void test_cache_does_not_start_from_an_empty_node(void **state) {
    (void) state;
    drax_changes_t *none;
    fixture_t f = outage_begin(0);
    answer_await(&f, METHOD_RANGE);
    assert_int_equal(drax_cache_changes(f.cache, 0, &none), DRAX_ERR_TIMEOUT);
    end(&f);
}

static void test_cache_counts_its_patience_from_its_request(void **state) {
    (void) state;
    fixture_t f = {.gateway = gateway_start(cache_script, 0)};
    f.drax = client(f.gateway->address, PATIENCE_MS);
    round_trip(&f);
    assert_int_equal(drax_cache_new(f.drax, "", 0, &f.cache), 0);
    (void) usleep((CLIENT_CACHE_PATIENCE_MS + 100) * 1000); /* nobody drives the client */
    requests_await(&f, METHOD_WATCH_TREE, 1);
    assert_int_equal(gateway_entry(f.gateway, 1).method, METHOD_GET);
    assert_int_equal(gateway_entry(f.gateway, 2).method, METHOD_WATCH_TREE);
    end(&f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cache),
        cmocka_unit_test(test_cache_reports_the_end_of_its_watch),
        cmocka_unit_test(test_cache_starts_from_a_stale_read_during_an_outage),
        cmocka_unit_test(test_cache_does_not_start_from_an_empty_node),
        cmocka_unit_test(test_cache_counts_its_patience_from_its_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
