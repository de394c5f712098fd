/* fuzz_import.c: any bytes as what drax-cli reads: lines to import, numbers, durations, base64.
 *
 *   input = how:u8 bytes        how chooses what they are taken for
 *
 * Properties: what is refused has a reason; base64 comes back; what is printed is one line.
 */
#include <stdlib.h>

#include "broker/text/text.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-cli/text/keylist.h"
#include "tests/fuzz/fuzz.h"

static void pair_check(void *key, size_t key_size, void *value) {
    assert(key && value);
    json_t *json = json_from_bytes(key, key_size); /* and back */
    void *again;
    size_t again_size;
    bool same = json && json_to_bytes(json, &again, &again_size) && again_size == key_size &&
                memcmp(again, key, key_size) == 0;
    assert(same);
    json_decref(json);
    free(again);
    free(key);
    free(value);
}

static void records_check(char *text, size_t size) {
    records_t records = {.file = fmemopen(text, size, "r")};
    for (imported_t pair; records_next(&records, &pair);)
        pair_check(pair.key, pair.key_size, pair.value);
    assert(records.problem[0] || feof(records.file));
    records_end(&records);
    (void) fclose(records.file);
}

static void keylist_check(char *text, size_t size, bool dotenv) {
    records_t records = {.file = fmemopen(text, size, "r")};
    keylist_t list = {0};
    const char *nested = dotenv ? NULL : records_nested(&records, true);
    bool read = dotenv ? keylist_dotenv_read(&list, records.file, 1)
                       : nested && keylist_nested_read(&list, nested);
    read = read && keylist_finish(&list);
    assert(read == !(list.problem[0] || records.problem[0]));
    keylist_end(&list);
    records_end(&records);
    (void) fclose(records.file);
}

static void base64_check(const char *text, size_t size) {
    size_t decoded_size;
    void *decoded = format_base64_decode(text, size, &decoded_size);
    if (!decoded)
        return;
    char *encoded = format_base64_encode(decoded, decoded_size);
    assert(encoded && strlen(encoded) == size && memcmp(encoded, text, size) == 0);
    free(encoded);
    free(decoded);
}

static void escape_check(const char *text, size_t size) {
    char *escaped = format_escaped_new(text, size);
    assert(escaped && format_plain(escaped, strlen(escaped)));
    free(escaped);
}

static void number_check(const char *text) {
    char clean[64];
    if (!text_endpoints_clean(clean, sizeof clean, text, true))
        assert(strchr(clean, ':') && !strpbrk(clean, " /"));
    uint64_t number = 0;
    if (format_number_parse(text, &number))
        assert(number <= FORMAT_NUMBER_MAX);
    if (format_duration_parse(text, &number))
        assert(number <= FORMAT_NUMBER_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    fuzz_input_t in = {{data, size}};
    uint8_t how = fuzz_byte(&in);
    char text[1025];
    slice_t body = fuzz_bytes(&in, sizeof text - 1);
    if (body.size)
        memcpy(text, body.data, body.size);
    text[body.size] = '\0';
    switch (how % 4) {
    case 0:
        records_check(text, body.size);
        keylist_check(text, body.size, false);
        keylist_check(text, body.size, true);
        break;
    case 1:
        base64_check(text, body.size);
        break;
    case 2:
        escape_check(text, body.size);
        break;
    default:
        number_check(text);
    }
    return 0;
}
