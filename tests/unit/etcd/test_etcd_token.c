/* test_etcd_token.c: passwords, and tokens across a rotation of the cluster secrets. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actors/etcd/services/auth/token_uses.h"
#include "broker/error.h"
#include "tests/support/test.h"

#define EXPIRES_S 1000u
#define TTL_MS UINT64_C(1000000) /* so TOKEN is from time 0 */

static const token_t TOKEN = {.key = {{1, 2, 3}}, .expires_s = EXPIRES_S};

static slice_t text(const char *bytes) {
    return (slice_t){(const uint8_t *) bytes, strlen(bytes)};
}

static pair_t pair_new(void) {
    pair_t pair;
    assert_true(pair_generate(&pair));
    return pair;
}

/* The token keys of a node whose cluster secret file has these `node` pairs. */
static token_keys_t keys_of(pairs_t node) {
    char folder[] = "/tmp/drax-test-XXXXXX", path[64], detail[256];
    token_keys_t keys = {0};
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/key", folder);
    const keys_t secrets = {.node = node, .server = {1, {pair_new()}}};
    assert_int_equal(keys_make(path, detail, sizeof detail), 0);
    assert_int_equal(keys_replace(&secrets, path, detail, sizeof detail), 0);
    assert_int_equal(token_keys_load(&keys, path, false, detail, sizeof detail), 0);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(folder), 0);
    assert_int_equal(token_keys_load(&keys, path, false, detail, sizeof detail), DRAX_ECONFIG);
    return keys;
}

static bool accepts(const token_keys_t *opener, const token_keys_t *signer) {
    char issued[TOKEN_TEXT_BYTES];
    token_t token;
    assert_true(token_sign(signer, &TOKEN, issued));
    return token_open(opener, text(issued), &token);
}

static void a_password_gives_its_public_key(void **state) {
    const pair_t pair = pair_new();
    const curve_hex_t hex = curve_hex(&pair.secret_key);
    const z85_t z85 = keys_z85(&pair.secret_key);
    curve_key_t key;
    (void) state;
    assert_true(password_key(&key, text(hex.text)));
    assert_memory_equal(&key, &pair.public_key, sizeof key);
    assert_true(password_key(&key, text(z85.text)));
    assert_memory_equal(&key, &pair.public_key, sizeof key);
    assert_false(password_key(&key, text(hex.text + 1)));
    assert_false(password_key(&key, (slice_t){NULL, 0}));
}

static void a_token_has_its_own_id_and_a_secret_alias(void **state) {
    const pair_t old = pair_new();
    const token_keys_t keys = keys_of((pairs_t){1, {old}}), none = {0},
                       rotated = keys_of((pairs_t){2, {pair_new(), old}});
    char first[TOKEN_TEXT_BYTES], second[TOKEN_TEXT_BYTES], alias[17];
    token_t token = {0}, other;
    (void) state;
    assert_true(token_sign(&keys, &TOKEN, first) && token_open(&keys, text(first), &token));
    assert_memory_equal(&token.key, &TOKEN.key, sizeof token.key);
    assert_int_equal(token.expires_s, EXPIRES_S);
    assert_true(token_sign(&keys, &(token_t){.key = TOKEN.key, .expires_s = 1}, second));
    assert_true(token_open(&keys, text(second), &other) && other.id != token.id);
    const int64_t lease = token_alias(&keys, text(first));
    assert_true(lease > INT64_C(1) << 53 && lease != token_alias(&keys, text(second)));
    assert_int_equal(token_alias(&rotated, text(first)), lease);
    assert_int_equal(token_alias(&none, text(first)), 0);
    snprintf(alias, sizeof alias, "%016llX", (unsigned long long) lease << 2);
    alias[15] = '\0';
    assert_null(strstr(first, alias));
}

static void use_extends_a_token_until_it_has_lapsed(void **state) {
    static token_uses_t uses;
    const token_t busy = {.expires_s = EXPIRES_S, .id = 1},
                  idle = {.expires_s = EXPIRES_S, .id = 2};
    uint64_t now_ms = 0;
    (void) state;
    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(token_uses_extend(&uses, &busy, now_ms += TTL_MS - 1, TTL_MS), TOKEN_DUE);
    assert_int_equal(token_uses_extend(&uses, &idle, TTL_MS, TTL_MS), TOKEN_LAPSED);
    now_ms += TTL_MS;
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(token_uses_extend(&uses, &busy, now_ms, TTL_MS), TOKEN_LAPSED);
    token_uses_share(&uses, &idle, now_ms + 1); /* it was used at another node */
    assert_int_equal(token_uses_extend(&uses, &idle, now_ms, TTL_MS), TOKEN_DUE);
}

static void the_cluster_is_told_ten_times_in_a_ttl(void **state) {
    static token_uses_t uses;
    const token_t token = {.expires_s = EXPIRES_S, .id = 1};
    unsigned told = 0;
    (void) state;
    for (uint64_t now_ms = 0; now_ms <= TTL_MS + TTL_MS / 20; now_ms += 100) {
        if (token_uses_extend(&uses, &token, now_ms, TTL_MS) == TOKEN_EXTENDED)
            continue;
        token_uses_share(&uses, &token, now_ms + TTL_MS);
        assert_true(now_ms > ++told * (TTL_MS / 10));
    }
    assert_int_equal(told, 10);
}

static void a_displaced_token_falls_back_to_its_signed_expiry(void **state) {
    static token_uses_t uses;
    token_t tokens[TOKEN_USES_WAYS + 1]; /* all in one set */
    (void) state;
    for (uint64_t i = 0; i <= TOKEN_USES_WAYS; i++) {
        tokens[i] = (token_t){.expires_s = EXPIRES_S, .id = 1 + i * TOKEN_USES_SETS};
        assert_int_equal(token_uses_extend(&uses, &tokens[i], TTL_MS / 2 + i, TTL_MS), TOKEN_DUE);
    }
    for (size_t i = 0; i <= TOKEN_USES_WAYS; i++)
        assert_int_equal(token_uses_extend(&uses, &tokens[i], TTL_MS, TTL_MS),
                         i ? TOKEN_DUE : TOKEN_LAPSED);
}

static void a_changed_token_is_refused(void **state) {
    const token_keys_t keys = keys_of((pairs_t){1, {pair_new()}}), none = {0};
    char issued[TOKEN_TEXT_BYTES];
    token_t token;
    (void) state;
    for (size_t i = 0; i + 1 < sizeof issued; i++) {
        assert_true(token_sign(&keys, &TOKEN, issued));
        assert_false(token_open(&keys, (slice_t){(const uint8_t *) issued, i}, &token));
        issued[i] = issued[i] == '0' ? '1' : '0';
        assert_false(token_open(&keys, text(issued), &token));
    }
    assert_false(accepts(&none, &keys));
    assert_false(token_sign(&none, &TOKEN, issued));
}

static void nodes_that_are_one_step_apart_accept_each_others_tokens(void **state) {
    const pair_t old = pair_new(), fresh = pair_new();
    const token_keys_t steps[] = {keys_of((pairs_t){1, {old}}), keys_of((pairs_t){2, {old, fresh}}),
                                  keys_of((pairs_t){2, {fresh, old}}),
                                  keys_of((pairs_t){1, {fresh}})};
    (void) state;
    for (size_t i = 1; i < sizeof steps / sizeof *steps; i++)
        assert_true(accepts(&steps[i], &steps[i - 1]) && accepts(&steps[i - 1], &steps[i]));
    assert_false(accepts(&steps[3], &steps[0]));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_password_gives_its_public_key),
        cmocka_unit_test(a_token_has_its_own_id_and_a_secret_alias),
        cmocka_unit_test(use_extends_a_token_until_it_has_lapsed),
        cmocka_unit_test(the_cluster_is_told_ten_times_in_a_ttl),
        cmocka_unit_test(a_displaced_token_falls_back_to_its_signed_expiry),
        cmocka_unit_test(a_changed_token_is_refused),
        cmocka_unit_test(nodes_that_are_one_step_apart_accept_each_others_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
