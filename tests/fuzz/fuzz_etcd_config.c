/* fuzz_etcd_config.c: any bytes as etcd's --config-file, from the YAML to the settings.
 *
 * Properties: a refusal has a reason of one line. Settings that load are within their ranges, and
 * the supervisor's children can parse each of them.
 */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "actors/draxd/etcd_config.h"
#include "broker/config/internal.h"
#include "broker/error.h"
#include "tests/fuzz/fuzz.h"

static void flag_check(void *copy, const char *name, const char *value) {
    char expected[SETTING_EXPECTED_BYTES];
    const setting_row_t *row = setting_row((setting_t) setting_find(name));
    bool parsed = row->type->parse(row, copy, value, expected);
    assert(parsed);
}

static int translate(const etcd_config_t *config, bool grows, char *detail, size_t detail_size) {
    settings_t settings;
    const etcd_input_t input = {.words = (char *[]){NULL}, .config = config, .grows = grows};
    int rc = settings_load_etcd(&settings, &(etcd_start_t){0}, &input, detail, detail_size);
    if (rc == 0)
        settings_flags(&settings, flag_check, &(settings_t){0});
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char path[64], detail[512] = "";
    int file = memfd_create("etcd.yml", MFD_CLOEXEC);
    if (file < 0 || write(file, data, size) != (ssize_t) size)
        abort();
    (void) snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    etcd_config_t config;
    int rc = etcd_config_read(&config, path, detail, sizeof detail);
    for (int grows = 0; rc == 0 && grows < 2; grows++)
        rc = translate(&config, grows, detail, sizeof detail);
    assert(rc == 0 || ((rc == DRAX_ECONFIG || rc == DRAX_EUSAGE) && setting_printable(detail)));
    etcd_config_free(&config);
    (void) close(file);
    return 0;
}
