/* test_etcd_tls.c: TLS on the etcd port: who is admitted, its limits, and its certificate files. */
#include <openssl/pem.h>
#include <time.h>
#include <unistd.h>

#include "broker/x509/chain.h"
#include "tests/unit/etcd/port_fixture.h"

#define PUT "/v3/kv/put"
#define CREDENTIAL(...) credential_new((credential_options_t){__VA_ARGS__})
#define BYTES(text) ((slice_t){(const uint8_t *) (text), sizeof(text) - 1})
/* The start of a ClientHello that claims to have 128 KiB. */
#define HUGE_HELLO "\x16\x03\x01\x00\x04\x01\x02\x00\x00"

static uint64_t now_s(void) {
    return (uint64_t) time(NULL);
}

static void assert_in_days(const metric_t *expiry_s, uint64_t days) {
    assert_in_range(metric_get(expiry_s), now_s() + days * DAY_S - DAY_S / 2,
                    now_s() + days * DAY_S + DAY_S / 2);
}

static void raw_write(client_t *client, slice_t bytes) {
    connection_receive(client->connection, bytes, client->port->now_ms);
    port_run(client->port);
}

/* Returns the call of a new client's first request, or NULL if its handshake fails. */
static const call_t *call_through(port_t *port, SSL *ssl) {
    port_wait(port, BOUND_HANDSHAKE_MS); /* also lifts the limit on the log */
    port->call = NULL;
    port->logged[0] = '\0';
    client_t *client = client_new_tls(port, ssl);
    if (!client->tls_error)
        client_post(client, PUT, "", "{}");
    assert_true(port->call || client->finished);
    return port->call;
}

static void refusal_check(port_t *port, SSL *ssl, const char *logged) {
    assert_null(call_through(port, ssl));
    assert_contains(port->logged, logged);
    assert_contains(port->logged, "client=192.0.2.7");
}

/* ---- serving ---- */

static SSL *protocols_offer(const credential_t *own, const char *protocols) {
    SSL *ssl = tls_client_new(own);
    assert_int_equal(
        SSL_set_alpn_protos(ssl, (const uint8_t *) protocols, (unsigned) strlen(protocols)), 0);
    return ssl;
}

static void protocol_check(const client_t *client, const char *wanted) {
    const uint8_t *name;
    unsigned size;
    SSL_get0_alpn_selected(client->ssl, &name, &size);
    assert_int_equal(size, strlen(wanted));
    assert_memory_equal(name, wanted, size);
}

static void one_port_serves_grpc_and_json(void **state) {
    static uint8_t request[PORT_REQUEST_BYTES] = "\0\0\x02\0\x04\x12\x80\x80\x08"; /* 128 KiB */
    port_t *port = *state;
    client_t *grpc = client_new_tls(port, protocols_offer(&port->own, "\x08http/1.1\x02h2"));
    protocol_check(grpc, "h2");
    exchange_t *put = exchange_new(grpc, "/etcdserverpb.KV/Put", NULL, NULL);
    exchange_write(put, request, 9 + (128 << 10), true);
    port_reply(port, port->call, 1 << 20);
    assert_contains(put->headers, "grpc-status: 0\n");
    assert_true(put->body.size > 1 << 20);

    client_t *json = client_new_tls(port, protocols_offer(&port->own, "\x08http/1.1"));
    protocol_check(json, "http/1.1");
    client_post(json, PUT, "Origin: https://db.example\r\n", "{}");
    assert_contains(client_read(json), "403 Forbidden");
    assert_true(SSL_key_update(json->ssl, SSL_KEY_UPDATE_REQUESTED));
    client_post(json, PUT, "Host: any.example\r\nConnection: close\r\n", "{}");
    port_reply(port, port->call, 300000);
    assert_contains(client_read(json), "AAAA\"}\n");
    assert_true(json->finished && SSL_get_shutdown(json->ssl) & SSL_RECEIVED_SHUTDOWN);
    assert_int_equal(metric_get(&port->stats.buffered_bytes), 0);
    refusal_check(port, protocols_offer(&port->own, "\x04smtp"), "no application protocol");
}

static SSL *version_limit(const port_t *port, int version, const char *ciphers) {
    SSL *ssl = tls_client_new(&port->own);
    SSL_set_security_level(ssl, 0);
    assert_true(SSL_set_min_proto_version(ssl, version) && SSL_set_max_proto_version(ssl, version));
    assert_true(SSL_set_cipher_list(ssl, ciphers));
    return ssl;
}

static void old_versions_and_ciphers_are_refused(void **state) {
    port_t *port = *state;
    refusal_check(port, version_limit(port, TLS1_1_VERSION, "ALL"), "version of TLS is too old");
    refusal_check(port, version_limit(port, TLS1_2_VERSION, "ALL:!AESGCM:!CHACHA20"), "cipher");
    assert_non_null(call_through(port, version_limit(port, TLS1_2_VERSION, "ALL")));
    assert_false(SSL_SESSION_is_resumable(SSL_get0_session(port->clients->ssl)));
    assert_non_null(call_through(port, version_limit(port, TLS1_3_VERSION, "ALL")));
    assert_false(SSL_SESSION_is_resumable(SSL_get0_session(port->clients->ssl)));
}

static void records_may_arrive_byte_by_byte(void **state) {
    port_t *port = *state;
    client_t *client = client_new_tls(port, tls_client_new(&port->own));
    buffer_t bytes = {0};
    assert_true(SSL_write(client->ssl, "POST " PUT " HTTP/1.1\r\n", 26) > 0);
    assert_true(SSL_write(client->ssl, "\r\n", 2) > 0);
    tls_client_take(client->ssl, &bytes);
    for (size_t i = 0; i < bytes.size; i++) {
        assert_int_equal(port->requests, 0);
        raw_write(client, (slice_t){bytes.data + i, 1});
    }
    assert_int_equal(port->requests, 1);
    raw_write(client, (slice_t){bytes.data, bytes.size}); /* a record is valid only once */
    assert_true(!client->connection && port->requests == 1 && port->cancelled == 1);
    buffer_free(&bytes);
}

static void either_side_may_end_the_session(void **state) {
    port_t *port = *state;
    client_t *leaving = client_new_tls(port, tls_client_new(&port->own));
    client_t *staying = client_new_tls(port, tls_client_new(&port->own));
    client_post(leaving, "/v3/watch", "", "{}");
    exchange_watch(staying);
    assert_int_equal(SSL_shutdown(leaving->ssl), 0);
    port_run(port);
    assert_true(!leaving->connection && port->cancelled == 1);
    server_end_connections(port->server);
    port_run(port);
    assert_true(staying->goaway && SSL_get_shutdown(staying->ssl) & SSL_RECEIVED_SHUTDOWN);
    assert_int_equal(metric_get(&port->stats.handshakes_failed), 0);
}

/* ---- client certificates ---- */

static void a_certificate_is_required_until_logins_are(void **state) {
    port_t *port = *state;
    refusal_check(port, tls_client_new(NULL), "presented no certificate");
    server_set_logins_required(port->server, true);
    assert_false(call_through(port, tls_client_new(NULL))->certified);
    assert_true(call_through(port, tls_client_new(&port->own))->certified);
    server_set_logins_required(port->server, false);
    port->settings.etcd_ca[0] = '\0';
    assert_false(call_through(port, tls_client_new(&port->own))->certified);
}

static void an_invalid_certificate_is_refused(void **state) {
    port_t *port = *state;
    const credential_t *ca = &port->authority;
    credential_t impostor = CREDENTIAL(.names = "ca,", .authority = true);
    credential_t cases[] = {
        CREDENTIAL(.names = "a,"),
        CREDENTIAL(.names = "a,", .issuer = &impostor),
        CREDENTIAL(.names = "a,", .issuer = &port->own), /* which is no CA */
        CREDENTIAL(.names = "a,", .issuer = ca, .from_s = -2L * DAY_S, .for_s = DAY_S),
        CREDENTIAL(.names = "a,", .issuer = ca, .from_s = DAY_S),
        CREDENTIAL(.names = "a,", .issuer = ca, .usage = "serverAuth"),
    };
    server_set_logins_required(port->server, true);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        refusal_check(port, tls_client_new(&cases[i]), "certificate is not valid for --etcd-ca (");
        credential_free(&cases[i]);
    }
    credential_free(&impostor);
}

static void only_an_unambiguous_common_name_is_passed_on(void **state) {
#define LONGEST "0123456789012345678901234567890123456789012345678901234567890123"
    static const char *const cases[][2] = {
        {"app,", "app"}, {LONGEST ",", LONGEST}, {LONGEST "4,", ""},
        {"", ""},        {"app,root,", ""},      {"root~app,", ""},
    };
    port_t *port = *state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        credential_t own = CREDENTIAL(.names = cases[i][0], .issuer = &port->authority);
        const call_t *call = call_through(port, tls_client_new(&own));
        assert_true(call->certified);
        assert_string_equal(call->common_name, cases[i][1]);
        credential_free(&own);
    }
}

static void a_ca_may_be_an_intermediate(void **state) {
    port_t *port = *state;
    credential_t middle =
        CREDENTIAL(.names = "mid,", .issuer = &port->authority, .authority = true);
    credential_t own = CREDENTIAL(.names = "app,", .issuer = &middle, .for_s = 3L * DAY_S);
    assert_non_null(call_through(port, tls_client_new(&own)));
    pem_chain_write(port->files.ca, &middle);
    certificates_reload(port->certificates, now_s());
    assert_non_null(call_through(port, tls_client_new(&own)));
    refusal_check(port, tls_client_new(&port->own), "not valid for --etcd-ca");
    assert_in_days(&port->stats.client_expiry_s, 3);
    server_end_connections(port->server);
    port_run(port);
    port_wait(port, BOUND_SWEEP_MS);
    assert_int_equal(metric_get(&port->stats.client_expiry_s), 0);
    credential_free(&own);
    credential_free(&middle);
}

/* ---- certificates that share a name ---- */

#define SAME(...) CREDENTIAL(.names = "same,", __VA_ARGS__)
#define EXPIRED .from_s = -2L * DAY_S, .for_s = DAY_S

/* Trusts `count` CAs that have signed nothing, and then `last`. All have the same subject. */
static void namesakes_trust(port_t *port, unsigned count, const credential_t *last) {
    pem_chain_write(port->files.ca, &port->authority);
    BIO *file = BIO_new_fd(port->files.ca, BIO_NOCLOSE);
    for (unsigned i = 0; i < count; i++) {
        credential_t namesake = SAME(.authority = true);
        assert_true(PEM_write_bio_X509(file, namesake.certificate));
        credential_free(&namesake);
    }
    assert_true(PEM_write_bio_X509(file, last->certificate));
    BIO_free(file);
    certificates_reload(port->certificates, now_s());
}

static void any_ca_of_the_issuers_name_may_have_signed(void **state) {
    port_t *port = *state;
    credential_t ca = SAME(.authority = true), middle = SAME(.issuer = &ca, .authority = true);
    credential_t cases[] = {SAME(.issuer = &ca), CREDENTIAL(.names = "app,", .issuer = &ca),
                            SAME(.issuer = &middle),
                            CREDENTIAL(.names = "app,", .issuer = &middle)};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (unsigned namesakes = 0; namesakes < 3; namesakes++) {
            namesakes_trust(port, namesakes, &ca);
            const call_t *call = call_through(port, tls_client_new(&cases[i]));
            assert_true(call && call->certified);
            assert_string_equal(call->common_name, i % 2 ? "app" : "same");
            client_vanish(port->clients);
        }
        credential_free(&cases[i]);
    }
    credential_free(&middle);
    credential_free(&ca);
}

static void only_the_extended_key_usage_counts(void **state) {
    port_t *port = *state;
    credential_t ca = SAME(.authority = true);
    credential_t cases[] = {
        CREDENTIAL(.names = "app,", .issuer = &ca, .usage = "clientAuth",
                   .extension = NID_key_usage, .value = "keyEncipherment"),
        SAME(.issuer = &ca, .extension = NID_key_usage, .value = "keyEncipherment"),
        CREDENTIAL(.names = "app,", .issuer = &ca, .usage = "anyExtendedKeyUsage")};
    namesakes_trust(port, 0, &ca);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const call_t *call = call_through(port, tls_client_new(&cases[i]));
        assert_true(call && call->certified);
        client_vanish(port->clients);
        credential_free(&cases[i]);
    }
    credential_free(&ca);
}

/* A wrong CA is tried first. Its error must not fail the handshake when the input runs dry. */
static void a_handshake_may_pause_after_the_certificate(void **state) {
    port_t *port = *state;
    credential_t ca = SAME(.authority = true), own = SAME(.issuer = &ca);
    namesakes_trust(port, 2, &ca);
    client_t *client = client_new(port);
    SSL *ssl = tls_client_new(&own);
    buffer_t bytes = {0}, plain = {0};
    client->stalled = true;
    for (unsigned flight = 0; flight < 2; flight++) {
        slice_t output = connection_output(client->connection);
        assert_int_equal(tls_client_receive(ssl, output, &plain), 0);
        connection_sent(client->connection, output.size);
        buffer_reset(&bytes);
        tls_client_take(ssl, &bytes);
        for (size_t i = 0; i < bytes.size; i++)
            connection_receive(client->connection, (slice_t){bytes.data + i, 1}, port->now_ms);
    }
    assert_false(connection_is_handshaking(client->connection));
    assert_int_equal(metric_get(&port->stats.handshakes_failed), 0);
    SSL_free(ssl);
    buffer_free(&bytes);
    credential_free(&own);
    credential_free(&ca);
}

static void a_shared_name_excuses_no_fault(void **state) {
    static const struct {
        credential_options_t ca, middle, own; /* there is a `middle` if it has names */
        const char *reason;
    } cases[] = {
        {.own = {EXPIRED}, .reason = "certificate has expired"},
        {.own = {.from_s = DAY_S}, .reason = "not yet valid"},
        {.own = {.usage = "serverAuth"}, .reason = "purpose"},
        {.own = {EXPIRED, .usage = "anyExtendedKeyUsage"}, .reason = "certificate has expired"},
        {.own = {.extension = NID_netscape_comment, .value = "critical,x"}, .reason = "critical"},
        {.ca = {EXPIRED}, .reason = "certificate has expired"},
        {.ca = {.usage = "serverAuth"}, .reason = "purpose"},
        {.ca = {.extension = NID_basic_constraints, .value = "CA:FALSE"}, .reason = "invalid CA"},
        {.ca = {.extension = NID_key_usage, .value = "digitalSignature"}, .reason = "invalid CA"},
        {.ca = {.extension = NID_name_constraints, .value = "permitted;DNS:a.test"},
         .own = {.extension = NID_subject_alt_name, .value = "DNS:b.test"},
         .reason = "permitted subtree"},
        {.middle = {.names = "same,"}, .reason = "invalid CA"},
        {.middle = {.names = "same,", .authority = true, EXPIRED}, .reason = "has expired"},
        {.ca = {.extension = NID_basic_constraints, .value = "CA:TRUE,pathlen:0"},
         .middle = {.names = "mid,", .authority = true},
         .reason = "path length"},
    };
    port_t *port = *state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        credential_options_t of_ca = cases[i].ca, of_middle = cases[i].middle,
                             of_own = cases[i].own;
        of_ca.names = of_own.names = "same,";
        of_ca.authority = true;
        credential_t ca = credential_new(of_ca);
        of_middle.issuer = &ca;
        credential_t middle = credential_new(of_middle);
        of_own.issuer = of_middle.names ? &middle : &ca;
        credential_t own = credential_new(of_own);
        namesakes_trust(port, 1, &ca);
        refusal_check(port, tls_client_new(&own), cases[i].reason);
        client_vanish(port->clients);
        credential_free(&own);
        credential_free(&middle);
        credential_free(&ca);
    }
}

static void a_shared_name_is_no_signature(void **state) {
    port_t *port = *state;
    credential_t ca = SAME(.authority = true), impostor = SAME(.authority = true);
    credential_t middle = SAME(.issuer = &impostor, .authority = true);
    credential_t cases[] = {SAME(.authority = true), SAME(.issuer = &impostor),
                            SAME(.issuer = &middle)};
    namesakes_trust(port, 1, &ca);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        SSL *ssl = tls_client_new(&cases[i]);
        assert_true(SSL_add1_chain_cert(ssl, impostor.certificate) &&
                    SSL_add1_chain_cert(ssl, ca.certificate));
        refusal_check(port, ssl, "signature failure");
        credential_free(&cases[i]);
    }
    credential_free(&middle);
    credential_free(&impostor);
    credential_free(&ca);
}

/* Without the limit, all orders of these certificates would be tried. */
static void the_search_for_a_chain_has_a_limit(void **state) {
    port_t *port = *state;
    credential_t ca = SAME(.authority = true), own = SAME(.authority = false);
    namesakes_trust(port, 0, &ca);
    SSL *ssl = tls_client_new(&own);
    for (unsigned i = 0; i < CHAIN_MAX_TRIES / 2; i++) {
        credential_t namesake = SAME(.authority = true);
        assert_true(SSL_add1_chain_cert(ssl, namesake.certificate));
        credential_free(&namesake);
    }
    refusal_check(port, ssl, "signature failure");
    credential_free(&own);
    credential_free(&ca);
}

/* ---- failed handshakes ---- */

static void plain_text_is_explained_at_a_bounded_rate(void **state) {
    port_t *port = *state;
    for (unsigned i = 0; i < 100; i++) {
        client_t *client = client_new(port);
        client_write(client, i % 2 ? "GET /health HTTP/1.1\r\n\r\n" : NGHTTP2_CLIENT_MAGIC);
        assert_contains(client_read(client), "its URL must begin with https://");
        assert_true(client->finished);
        client_vanish(client);
    }
    assert_int_equal(metric_get(&port->stats.handshakes_failed), 100);
    assert_contains(port->logged, "the client sent plain text");
    assert_in_range(strlen(port->logged), 1, 1000);
    refusal_check(port, tls_client_new(NULL), "suppressed=95");
}

static void a_client_that_rejects_the_node_is_reported(void **state) {
    port_t *port = *state;
    SSL *ssl = tls_client_new(&port->own);
    SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    refusal_check(port, ssl, "the client rejected this node's certificate");
}

static void a_client_that_leaves_during_its_handshake_is_not_reported(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    raw_write(client, BYTES("\x16\x03"));
    client_vanish(client);
    assert_string_equal(port->logged, "");
    assert_int_equal(metric_get(&port->stats.handshakes_failed), 0);
}

static void a_handshake_has_a_deadline(void **state) {
    port_t *port = *state;
    client_t *silent = client_new(port), *slow = client_new(port);
    client_t *served = client_new_tls(port, tls_client_new(&port->own));
    client_vanish(client_new(port));
    raw_write(slow, BYTES("\x16\x03"));
    port_wait(port, BOUND_HANDSHAKE_MS - BOUND_SWEEP_MS);
    raw_write(slow, BYTES("\x01"));
    assert_true(silent->connection && slow->connection && !port->logged[0]);
    port_wait(port, BOUND_SWEEP_MS);
    assert_true(!silent->connection && !slow->connection && served->connection);
    assert_contains(port->logged, "did not finish it in time");
    assert_int_equal(metric_get(&port->stats.handshakes_failed), 1);
}

static void a_handshake_has_a_size_limit(void **state) {
    static const uint8_t record[5 + 4096] = "\x16\x03\x01\x10\x00";
    port_t *port = *state;
    client_t *client = client_new(port);
    raw_write(client, BYTES(HUGE_HELLO));
    assert_true(metric_get(&port->stats.buffered_bytes) >= BOUND_HELLO_BYTES);
    for (size_t sent = 0; sent < BOUND_HANDSHAKE_INPUT_BYTES; sent += 4096) {
        assert_false(client->finished);
        raw_write(client, (slice_t){record, sizeof record});
    }
    assert_true(client->finished && metric_get(&port->stats.buffered_bytes) == 0);
    assert_contains(port->logged, "the client sent more than 32 KiB");
}

static void handshakes_count_against_the_memory(void **state) {
    port_t *port = *state;
    for (unsigned i = 0; i < PORT_MAX_CONNECTIONS + BOUND_SURPLUS_CONNECTIONS; i++) {
        raw_write(client_new(port), BYTES(HUGE_HELLO));
        assert_true(metric_get(&port->stats.buffered_bytes) < PORT_MEMORY_BYTES);
    }
    assert_true(metric_get(&port->stats.buffered_bytes) > PORT_MEMORY_BYTES / 2);
    port_wait(port, BOUND_STALL_MS);
    assert_true(metric_get(&port->stats.evictions) > 0);
}

static void a_handshake_waits_for_memory(void **state) {
    port_t *port = *state;
    client_t *patient = client_new(port);
    while (metric_get(&port->stats.buffered_bytes) <= PORT_MEMORY_BYTES / 2)
        raw_write(client_new(port), BYTES(HUGE_HELLO));
    patient->ssl = tls_client_new(&port->own);
    assert_int_equal(tls_client_receive(patient->ssl, (slice_t){0}, &patient->received), 0);
    port_run(port);
    assert_false(SSL_is_init_finished(patient->ssl));
    port_wait(port, BOUND_STALL_MS);
    port_wait(port, BOUND_SWEEP_MS);
    client_post(patient, PUT, "", "{}");
    assert_int_equal(port->requests, 1);
}

static void reading_stops_while_much_output_waits(void **state) {
    port_t *port = *state;
    BIO *chain = BIO_new_fd(port->files.cert, BIO_NOCLOSE);
    size_t size = (size_t) i2d_X509(port->authority.certificate, NULL);
    for (size_t total = 0; total < BOUND_TLS_OUTPUT_BYTES; total += size)
        assert_true(PEM_write_bio_X509(chain, port->authority.certificate));
    BIO_free(chain);
    certificates_reload(port->certificates, now_s());
    client_t *client = client_new(port);
    client->stalled = true;
    client->ssl = tls_client_new(NULL);
    assert_int_equal(tls_client_receive(client->ssl, (slice_t){0}, &client->received), 0);
    port_run(port);
    assert_int_equal(connection_state(client->connection), CONNECTION_WAITING);
    assert_true(metric_get(&port->stats.buffered_bytes) >= BOUND_TLS_OUTPUT_BYTES);
}

/* ---- files ---- */

static void own_write(port_t *port, const credential_t *own) {
    pem_chain_write(port->files.cert, own);
    pem_key_write(port->files.key, own, NULL);
}

static void served_check(port_t *port, const credential_t *client, const credential_t *wanted) {
    SSL *ssl = tls_client_new(client);
    assert_non_null(call_through(port, ssl));
    assert_int_equal(X509_cmp(SSL_get0_peer_certificate(ssl), wanted->certificate), 0);
    client_vanish(port->clients);
}

static void a_reload_keeps_the_connections(void **state) {
    port_t *port = *state;
    exchange_t *watch = exchange_watch(client_new_tls(port, tls_client_new(&port->own)));
    call_t *call = port->call;
    credential_t ca = CREDENTIAL(.names = "new,", .authority = true, .for_s = 50L * DAY_S);
    credential_t middle =
        CREDENTIAL(.names = "mid,", .issuer = &ca, .authority = true, .for_s = 20L * DAY_S);
    credential_t own = CREDENTIAL(.names = "m2,", .issuer = &middle);
    own_write(port, &own);
    pem_chain_write(port->files.ca, &ca);
    certificates_reload(port->certificates, now_s());
    assert_contains(port->logged, "TLS certificates reloaded expires=20");
    assert_in_days(&port->stats.cert_expiry_s, 20);
    assert_in_days(&port->stats.ca_expiry_s, 50);
    served_check(port, &own, &own);
    refusal_check(port, tls_client_new(&port->own), "not valid for --etcd-ca");
    assert_int_equal(sk_X509_num(SSL_get_peer_cert_chain(port->clients->ssl)), 2);
    port_send(port, call, 100);
    assert_true(watch->body.size > 100 && !watch->closed);
    credential_free(&own);
    credential_free(&middle);
    credential_free(&ca);
}

/* Checks that the files as they are now are not loaded, and then repairs them. */
static void failed_reload_check(port_t *port, const char *logged) {
    port->logged[0] = '\0';
    certificates_reload(port->certificates, now_s());
    assert_contains(port->logged, "the current ones stay in use: cannot use /");
    assert_contains(port->logged, logged);
    assert_int_equal(metric_get(&port->stats.reload_failed), 1);
    assert_in_days(&port->stats.cert_expiry_s, 100);
    served_check(port, &port->own, &port->own);
    own_write(port, &port->own);
    pem_chain_write(port->files.ca, &port->authority);
}

static void a_bad_file_changes_nothing(void **state) {
    static const char cut[] = "-----BEGIN CERTIFICATE-----\nMIIB";
    port_t *port = *state;
    pem_key_write(port->files.key, &port->authority, NULL);
    failed_reload_check(port, "(--etcd-cert): its first certificate does not match --etcd-key");
    pem_key_write(port->files.key, &port->own, "secret");
    failed_reload_check(port,
                        "(--etcd-key): it has no private key in PEM format, or the key needs");
    pem_key_write(port->files.cert, &port->own, NULL);
    failed_reload_check(port, "(--etcd-cert): it has no certificate");
    assert_int_equal(write(port->files.ca, cut, sizeof cut - 1), sizeof cut - 1);
    failed_reload_check(port, "(--etcd-ca): a certificate in it is damaged");
    assert_int_equal(ftruncate(port->files.ca, 0), 0);
    failed_reload_check(port, "(--etcd-ca): it has no certificate");
    assert_int_equal(ftruncate(port->files.ca, 1 << 20), 0);
    failed_reload_check(port, "larger than 256 KiB");
    certificates_reload(port->certificates, now_s());
    assert_int_equal(metric_get(&port->stats.reload_failed), 0);
    snprintf(port->settings.etcd_key, sizeof port->settings.etcd_key, "/");
    failed_reload_check(port, "not a regular file");
    snprintf(port->settings.etcd_key, sizeof port->settings.etcd_key, "/proc/self/missing");
    failed_reload_check(port, "No such file");
    assert_null(certificates_new(&port->settings, &port->log, &port->stats, now_s()));
    assert_string_equal(port->logged,
                        "cannot use /proc/self/missing (--etcd-key): No such file or directory\n");
}

static void a_certificate_that_clients_reject_never_replaces_a_good_one(void **state) {
    static const char *const reasons[] = {"has expired", "not valid yet", "for a TLS server"};
    port_t *port = *state;
    credential_t cases[] = {
        CREDENTIAL(.from_s = -2L * DAY_S, .for_s = DAY_S),
        CREDENTIAL(.from_s = DAY_S),
        CREDENTIAL(.usage = "clientAuth"),
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        stats_etcd_t stats = {0};
        own_write(port, &cases[i]);
        certificates_t *started = certificates_new(&port->settings, &port->log, &stats, now_s());
        assert_non_null(started);
        assert_contains(port->logged, "clients will reject");
        certificates_reload(started, now_s());
        assert_int_equal(metric_get(&stats.reload_failed), 0);
        certificates_destroy(&started);
        failed_reload_check(port, reasons[i]);
        credential_free(&cases[i]);
    }
}

/* Lets the time of `count` checks pass, and returns how many lines they have logged. */
static unsigned checks_run(port_t *port, unsigned count, uint64_t wall_s) {
    unsigned lines = 0;
    port->logged[0] = '\0';
    for (unsigned i = 0; i < 4 * count; i++)
        certificates_check(port->certificates, port->now_ms += CERTIFICATES_CHECK_MS / 4, wall_s);
    for (const char *at = port->logged; *at; at++)
        lines += *at == '\n';
    return lines;
}

static void changed_files_are_loaded_when_they_have_settled(void **state) {
    port_t *port = *state;
    credential_t ca = CREDENTIAL(.names = "new,", .authority = true);
    credential_t own = CREDENTIAL(.names = "m2,", .issuer = &ca);
    assert_int_equal(checks_run(port, 3, now_s()), 0);
    own_write(port, &port->own); /* the same content */
    assert_int_equal(checks_run(port, 30, now_s()), 0);
    pem_chain_write(port->files.cert, &own);
    assert_int_equal(checks_run(port, 1, now_s()), 0);
    pem_key_write(port->files.key, &own, NULL);
    assert_int_equal(checks_run(port, 1, now_s()), 0);
    assert_int_equal(checks_run(port, 30, now_s()), 1);
    served_check(port, &port->own, &own);
    pem_chain_write(port->files.ca, &ca);
    assert_int_equal(checks_run(port, 2, now_s()), 1);
    served_check(port, &own, &own);
    credential_free(&own);
    credential_free(&ca);
}

static void unusable_files_are_reported_once_and_tried_again(void **state) {
    port_t *port = *state;
    credential_t own = CREDENTIAL(.issuer = &port->authority, .from_s = DAY_S);
    pem_chain_write(port->files.cert, &own);
    assert_int_equal(checks_run(port, 100, now_s()), 1);
    assert_contains(port->logged, "does not match --etcd-key");
    for (off_t size = 100; size > 90; size--) {
        assert_int_equal(ftruncate(port->files.key, size), 0);
        assert_int_equal(checks_run(port, 3, now_s()), size == 100);
    }
    pem_key_write(port->files.key, &own, NULL);
    assert_int_equal(checks_run(port, 100, now_s()), 1);
    assert_contains(port->logged, "not valid yet");
    assert_int_equal(metric_get(&port->stats.reload_failed), 1);
    served_check(port, &port->own, &port->own);
    assert_int_equal(
        checks_run(port, CERTIFICATES_RETRY_MS / CERTIFICATES_CHECK_MS, now_s() + DAY_S), 1);
    assert_int_equal(metric_get(&port->stats.reload_failed), 0);
    served_check(port, &port->own, &own);
    credential_free(&own);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TLS_TEST(one_port_serves_grpc_and_json),
        TLS_TEST(old_versions_and_ciphers_are_refused),
        TLS_TEST(records_may_arrive_byte_by_byte),
        TLS_TEST(either_side_may_end_the_session),
        TLS_TEST(a_certificate_is_required_until_logins_are),
        TLS_TEST(an_invalid_certificate_is_refused),
        TLS_TEST(only_an_unambiguous_common_name_is_passed_on),
        TLS_TEST(a_ca_may_be_an_intermediate),
        TLS_TEST(any_ca_of_the_issuers_name_may_have_signed),
        TLS_TEST(a_handshake_may_pause_after_the_certificate),
        TLS_TEST(a_shared_name_excuses_no_fault),
        TLS_TEST(only_the_extended_key_usage_counts),
        TLS_TEST(a_shared_name_is_no_signature),
        TLS_TEST(the_search_for_a_chain_has_a_limit),
        TLS_TEST(plain_text_is_explained_at_a_bounded_rate),
        TLS_TEST(a_client_that_rejects_the_node_is_reported),
        TLS_TEST(a_client_that_leaves_during_its_handshake_is_not_reported),
        TLS_TEST(a_handshake_has_a_deadline),
        TLS_TEST(a_handshake_has_a_size_limit),
        TLS_TEST(handshakes_count_against_the_memory),
        TLS_TEST(a_handshake_waits_for_memory),
        TLS_TEST(reading_stops_while_much_output_waits),
        TLS_TEST(a_reload_keeps_the_connections),
        TLS_TEST(a_bad_file_changes_nothing),
        TLS_TEST(a_certificate_that_clients_reject_never_replaces_a_good_one),
        TLS_TEST(changed_files_are_loaded_when_they_have_settled),
        TLS_TEST(unusable_files_are_reported_once_and_tried_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
