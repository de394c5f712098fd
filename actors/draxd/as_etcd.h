/* as_etcd.h: draxd in the place of etcd. broker/config translates the flags. This file adds what
 * they say to a start's facts, and follows the plan for the peer ports (store/home/plan.h).
 *
 * Invariant: nothing here changes a file.
 */
#ifndef DRAX_ACTORS_AS_ETCD_H
#define DRAX_ACTORS_AS_ETCD_H

#include "broker/config/config.h"
#include "store/home/plan.h"

/* What etcd's flags say beyond the settings. */
typedef struct as_etcd {
    etcd_start_t start;
    /* For a single member with DRAX_KEY: its settings with open peer ports, unless `growth_problem`
     * says what is wrong with its peer URLs. */
    settings_t growing;
    char growth_problem[SETTINGS_ADVICE_BYTES];
} as_etcd_t;

/* etcd's part of argv, if the program or its first argument is named etcd. Otherwise NULL. */
char *const *as_etcd_words(char *const *argv);

/* As settings_load, for those words. */
int as_etcd_load(as_etcd_t *self, settings_t *out, char *const *words, char *detail,
                 size_t detail_size);

/* Finds a single member's own secret file. Call it again after a change of layout. */
void as_etcd_secret_find(settings_t *settings);

/* A log that ignores the configured level, because whoever expects etcd must learn that this is
 * Drax. */
log_t as_etcd_log(const settings_t *settings);

void as_etcd_facts_add(const as_etcd_t *self, const settings_t *settings, start_facts_t *facts);

/* Makes `settings` final, and logs them. Returns 0, or logs a refusal and returns an exit code. */
int as_etcd_ports_choose(const as_etcd_t *self, settings_t *settings, ports_step_t step);

#endif
