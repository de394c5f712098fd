/* list.c: all commands, in the order of the help text, and the global flags. */
#include <string.h>

#include "cli/drax-cli/internal.h"

static const command_t *const groups[] = {commands_read,     commands_kv,
                                          commands_change,   commands_du,
                                          commands_watch,    commands_history,
                                          commands_lock,     commands_lease,
                                          commands_txn,      commands_cluster,
                                          commands_health,   commands_doctor,
                                          commands_verify,   commands_user,
                                          commands_role,     commands_key,
                                          commands_cert,     commands_bundle,
                                          commands_transfer, commands_export,
                                          commands_snapshot, commands_backup,
                                          commands_bench,    commands_shell,
                                          commands_complete, NULL};

const flag_t cli_global_flags[] = {{"endpoints", FLAG_TEXT}, {"timeout", FLAG_DURATION},
                                   {"output", FLAG_TEXT},    {"help", FLAG_SWITCH},
                                   {"version", FLAG_SWITCH}, {0}};

const command_t *cli_command(size_t at) {
    for (size_t i = 0; groups[i]; i++)
        for (const command_t *command = groups[i]; command->name; command++)
            if (at-- == 0)
                return command;
    return NULL;
}

const command_t *command_find(const char *first, const char *second, bool *two_words) {
    const command_t *found = NULL;
    size_t size = strlen(first);
    *two_words = false;
    for (size_t i = 0; groups[i]; i++)
        for (const command_t *command = groups[i]; command->name; command++) {
            if (strcasecmp(command->name, first) == 0 && !found)
                found = command;
            if (strncasecmp(command->name, first, size) == 0 && command->name[size] == ' ' &&
                strcasecmp(command->name + size + 1, second) == 0) {
                *two_words = true;
                return command;
            }
        }
    return found;
}
