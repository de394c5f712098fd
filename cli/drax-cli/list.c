/* list.c: all commands, in the order of the help text, and the global flags. */
#include <string.h>

#include "cli/drax-cli/internal.h"

/* A row without a heading continues under the heading before it. */
static const struct {
    const char *heading;
    const command_t *commands;
} groups[] = {
    {"Keys", commands_read},
    {NULL, commands_kv},
    {NULL, commands_change},
    {NULL, commands_txn},
    {NULL, commands_du},
    {"Watches and history", commands_watch},
    {NULL, commands_history},
    {"Locks and leases", commands_lock},
    {NULL, commands_locks},
    {NULL, commands_lease},
    {"Cluster administration", commands_cluster},
    {NULL, commands_health},
    {NULL, commands_doctor},
    {NULL, commands_verify},
    {"Users and roles", commands_user},
    {NULL, commands_role},
    {"Secrets, certificates and bundles", commands_key},
    {NULL, commands_cert},
    {NULL, commands_bundle},
    {"Backup, import and export", commands_backup},
    {NULL, commands_snapshot},
    {NULL, commands_transfer},
    {NULL, commands_export},
    {"Other commands", commands_bench},
    {NULL, commands_shell},
    {NULL, commands_complete},
    {0},
};

const flag_t cli_global_flags[] = {{"endpoints", FLAG_TEXT}, {"timeout", FLAG_DURATION},
                                   {"output", FLAG_TEXT},    {"help", FLAG_SWITCH},
                                   {"version", FLAG_SWITCH}, {0}};

const command_t *cli_command(size_t at) {
    for (size_t i = 0; groups[i].commands; i++)
        for (const command_t *command = groups[i].commands; command->name; command++)
            if (at-- == 0)
                return command;
    return NULL;
}

const char *command_heading(const command_t *command) {
    for (size_t i = 0; groups[i].commands; i++)
        if (groups[i].commands == command)
            return groups[i].heading;
    return NULL;
}

const command_t *command_find(const char *first, const char *second, bool *two_words) {
    const command_t *found = NULL;
    size_t size = strlen(first);
    *two_words = false;
    for (size_t i = 0; groups[i].commands; i++)
        for (const command_t *command = groups[i].commands; command->name; command++) {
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
