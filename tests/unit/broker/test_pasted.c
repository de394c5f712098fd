/* test_pasted.c: characters that come with pasted text are ignored or refused by name, and never
 * silently change a setting. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/config/config.h"
#include "broker/error.h"
#include "broker/keys/keys.h"
#include "broker/text/text.h"
#include "tests/support/test.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define FILE_NAME "drax.conf"
#define TEXT_BYTES 1024

/* The last one is a no-break space in Latin-1. */
static const struct {
    const char *text, *code;
} unseen[] = {{"\xc2\xa0", "U+00A0"},     {"\xc2\xad", "U+00AD"},     {"\xe2\x80\x89", "U+2009"},
              {"\xe2\x80\x8b", "U+200B"}, {"\xe2\x80\x8e", "U+200E"}, {"\xe2\x80\xac", "U+202C"},
              {"\xe2\x80\xaf", "U+202F"}, {"\xe2\x81\xa0", "U+2060"}, {"\xe3\x80\x80", "U+3000"},
              {"\xef\xbb\xbf", "U+FEFF"}, {"\xa0", "U+00A0"}};

static char top[] = "/tmp/drax-pasted-XXXXXX", detail[512];
static settings_t settings;

static int setup(void **state) {
    (void) state;
    return clearenv() == 0 && setenv("HOME", "/h", 1) == 0 && mkdtemp(top) ? chdir(top) : -1;
}

static int teardown(void **state) {
    (void) state;
    (void) unlink(FILE_NAME);
    return rmdir(top);
}

/* `pattern` with `character` in the place of each ^. Valid until the next call. */
static char *with(const char *pattern, const char *character) {
    static char text[TEXT_BYTES];
    char *to = text;
    for (; *pattern; pattern++)
        to = *pattern == '^' ? stpcpy(to, character) : mempcpy(to, pattern, 1);
    *to = '\0';
    return text;
}

static int flag_load(char *flag) {
    char *argv[] = {"draxd", flag, NULL};
    return settings_load(&settings, flag ? 2 : 1, argv, detail, sizeof detail);
}

static int file_load(const char *text) {
    FILE *file = fopen(FILE_NAME, "w");
    require(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    return flag_load("--config=" FILE_NAME);
}

static void refused(int rc, const char *where, const char *code) {
    if (rc == 0 || !strstr(detail, where) || !strstr(detail, code))
        fail_msg("expected %s and %s, not %d: %s", where, code, rc, detail);
}

static void a_path_is_refused_from_every_source(void **state) {
    (void) state;
    static const char *const lines[] = {
        "\nhome =^/data",   "\nhome = /data^",      "\nhome = /data^# c",  "\nhome = \"^/data\"",
        "\nhome =^\"/d\"",  "\nhome = /da^ta",      "\nhome = /\u00e9^/a", "\nkey = ^k",
        "\netcd-cert = c^", "\nwitness-dir = none^"};
    for (size_t i = 0; i < COUNT(unseen); i++) {
        const char *character = unseen[i].text, *code = unseen[i].code;
        for (size_t line = 0; line < COUNT(lines); line++)
            refused(file_load(with(lines[line], character)), FILE_NAME ":2: ", code);
        refused(flag_load(with("--home=^/data", character)), "--home", code);
        assert_int_equal(setenv("DRAX_HOME", with("/data^", character), 1), 0);
        refused(flag_load(NULL), "DRAX_HOME", code);
        assert_int_equal(unsetenv("DRAX_HOME"), 0);
        const settings_pair_t pair = {"home", with("^/data", character)};
        refused(settings_from_pairs(&settings, &pair, 1, detail, sizeof detail), "home", code);
    }
    refused(flag_load("--home=\u201e/data\u201c"), "--home", "U+201E");
    refused(flag_load("--home=/drax\u2011data"), "--home", "U+2011");
    refused(flag_load("--home=\x93/data\x94"), "--home", "U+201C");
    refused(flag_load("--home=\"/data\""), "--home", "quote");
    refused(flag_load("--home=/data "), "--home", "space");
    refused(file_load("home = ~/data"), ":1: ", "tilde");
}

static void other_paths_stay_as_they_are(void **state) {
    (void) state;
    static const char *const paths[] = {"/srv/donn\u00e9es",
                                        "/srv/Anna\u2019s data/2024\u20132025",
                                        "/\u30c7\u30fc\u30bf\u3000\u4e00",
                                        "/\u062f\u0627\u062f\u0647\u200c\u0647\u0627",
                                        "/caf\xe9",
                                        "/a b/c~"};
    for (size_t i = 0; i < COUNT(paths); i++) {
        assert_int_equal(file_load(with("home = ^", paths[i])), 0);
        assert_string_equal(settings.home, paths[i]);
    }
}

/* Release 0.3.0 may have created it. */
static void a_directory_that_exists_is_still_used(void **state) {
    (void) state;
    assert_int_equal(mkdir("\u00a0", 0700), 0);
    int rc = file_load("home =\u00a0/data");
    assert_int_equal(rmdir("\u00a0"), 0);
    assert_int_equal(rc, 0);
    assert_string_equal(settings.home, with("^/\u00a0/data", top));
}

static void elsewhere_in_the_file_they_are_ignored(void **state) {
    (void) state;
    static const char text[] = "^\n^# comment\n^home^= \"/data\"^# comment\nquota =^1^GiB^\n"
                               "log-level =^debug^\npeer =^a:1,^b:2^c:3^\nhttp-host =^web^\n"
                               "advertise =^auto^\n";
    for (size_t i = 0; i < COUNT(unseen); i++) {
        assert_int_equal(file_load(with(text, unseen[i].text)), 0);
        assert_string_equal(settings.home, "/data");
        assert_int_equal(settings.quota_bytes, 1u << 30);
        assert_int_equal(settings.log_level, LOG_LEVEL_DEBUG);
        assert_int_equal(settings.peer_count, 3);
        assert_string_equal(settings.http_host, "web");
    }
}

static void an_invisible_character_does_not_split_an_address(void **state) {
    (void) state;
    char clean[64];
    const char *pasted = "m1.\u200bexam\u00adple.org:23\u200b80";
    assert_null(text_endpoints_clean(clean, sizeof clean, pasted, true));
    assert_string_equal(clean, "m1.example.org:2380");
}

static void what_cannot_be_ignored_is_named(void **state) {
    (void) state;
    refused(file_load("\nlog\u2013level = debug"), ":2: ", "U+2013");
    refused(file_load("home = \"/data\u201d"), ":1: ", "U+201D");
    refused(file_load("peer = node\u20111:2380"), ":1: ", "U+2011");
    refused(file_load("http-host = my\u2011host"), ":1: ", "U+2011");
    refused(file_load("# comment\u2028home = /data"), ":1: ", "U+2028");
    refused(file_load("\n# comment\rhome = /data"), ":2: ", "line ending");
    refused(flag_load("\u2013home=/data"), "unknown command", "U+2013");
    refused(flag_load("--home\u00a0/data"), "unknown flag", "U+00A0");
    refused(flag_load("--config=" FILE_NAME "\u200b"), "cannot be read", "U+200B");
}

static void a_variable_that_only_looks_right_is_refused(void **state) {
    (void) state;
    assert_int_equal(setenv("\ufeffDRAX_HOME", "/data", 1), 0);
    refused(flag_load(NULL), "DRAX_HOME", "U+FEFF");
    assert_int_equal(flag_load("--home=/other"), 0);
    assert_int_equal(unsetenv("\ufeffDRAX_HOME"), 0);
}

/* These are the test keys from zmq_curve(7). */
static void credentials_are_read_despite_them(void **state) {
    (void) state;
    static const char text[] = "^public-key^=^\"Yne@$w-vo<fVvi]a<NY6T1ed:M$fCG*[IaLV{hID\"^\n"
                               "secret-key =^\"D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs\"\n"
                               "server-key =^\"rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7\"\n"
                               "endpoints =^a:1^\n";
    credentials_t out;
    for (size_t i = 0; i < COUNT(unseen); i++) {
        const char *pasted = with(text, unseen[i].text);
        assert_int_equal(credentials_parse(&out, pasted, "file", detail, sizeof detail), 0);
        assert_string_equal(out.endpoints, "a:1");
    }
    refused(credentials_parse(&out, "public\u2011key = x", "file", detail, sizeof detail),
            "file:1: ", "U+2011");
}

static void a_secret_is_told_from_a_path(void **state) {
    (void) state;
#define ENCODED "c2VjcmV0LWtleSA9ICJEOilRW0lsQVchYWhoQzJhYzo5KkF9aDpwPyhbNCV3T1RKJUpSJWNzIgo="
    static const char *const secrets[] = {
        "secret-key = \"D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs\"",
        "secret-key=\"D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs\"",
        "secret-key = D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs",
        "Yne@$w-vo<fVvi]a<NY6T1ed:M$fCG*[IaLV{hID D:)Q[IlAW!ahhC2ac:9*A}h:p?([4%wOTJ%JR%cs",
        "-----BEGIN PRIVATE KEY-----\nMIGH",
        ENCODED,
        ENCODED "\n" ENCODED "\n",
        "/home/me/src/app/deploy/a/b/c/" ENCODED,
    };
    static const char *const paths[] = {
        "",
        "drax.key",
        "a.example.org:2380,[fd00::2]:2380",
        "/srv/applications/production/europe/services/configuration/store/node1/data",
        "/var/lib/docker/volumes/3f4a9c0e7b1d2f6a8c5e4d3b2a1f0e9d8c7b6a5f4e3d2c1b0a9f8e7d6c5b4a39",
        "/var/lib/kubelet/pods/0b5c6f0e-8a53-4c0e-9d0a-6f1e2d3c4b5a/volumes/secret/drax.key",
        "/Users/Jane Doe/Library/Application Support/Example Company/Our App/Store",
        "/Volumes/BigDisk/MyCompany/MyApp/AppData/KeyValueStore/NodeOne/DraxHome",
        "/mnt/DATA/PRODUCTION/EUROPE/WEST/CLUSTER01/SERVICES/DRAX/NODE01/STORE",
        "/tmp/tenants/01ARZ3NDEKTSV4RRFFQ69G5FAV/stores/01BX5ZZKBKACTAV9WEVGEMMVRZ/data",
        "/data/region=eu/zone=a/drax",
        "/x = /y",
    };
    for (size_t i = 0; i < COUNT(secrets); i++)
        if (!text_is_secret(secrets[i]))
            fail_msg("taken for a path: %s", secrets[i]);
    for (size_t i = 0; i < COUNT(paths); i++)
        if (text_is_secret(paths[i]))
            fail_msg("taken for a secret: %s", paths[i]);

    assert_true(text_is_secret("node = a"));
    assert_int_equal(mkdir("node = a", 0700), 0);
    assert_false(text_is_secret("node = a"));
    assert_int_equal(rmdir("node = a"), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_path_is_refused_from_every_source),
        cmocka_unit_test(other_paths_stay_as_they_are),
        cmocka_unit_test(a_directory_that_exists_is_still_used),
        cmocka_unit_test(elsewhere_in_the_file_they_are_ignored),
        cmocka_unit_test(an_invisible_character_does_not_split_an_address),
        cmocka_unit_test(what_cannot_be_ignored_is_named),
        cmocka_unit_test(a_variable_that_only_looks_right_is_refused),
        cmocka_unit_test(credentials_are_read_despite_them),
        cmocka_unit_test(a_secret_is_told_from_a_path),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
