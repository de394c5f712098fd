/* prepare.h: gathers the facts for a start's plan, and carries out its steps for the cluster secret
 * file and for `keyed`. draxd, each actor and an embedded node share this.
 *
 * On failure, `detail` gets a message.
 */
#ifndef DRAX_STORE_HOME_PREPARE_H
#define DRAX_STORE_HOME_PREPARE_H

#include "broker/config/config.h"
#include "broker/keys/keys.h"
#include "store/home/plan.h"

/* Looks at the data directory and the cluster secret file, and changes nothing. */
start_facts_t start_facts(const settings_t *settings);

/* Returns DRAX_ECONFIG if `step` is a refusal, or would fail. Changes nothing. */
int home_secret_check(const settings_t *settings, secret_step_t step, char *detail,
                      size_t detail_size);

/* Returns DRAX_ECONFIG if `step` is a refusal. */
int home_access_check(const settings_t *settings, access_step_t step, char *detail,
                      size_t detail_size);

/* Fails where home_prepare would refuse, but changes nothing. Call it before home_make. */
int home_prepare_check(const settings_t *settings, char *detail, size_t detail_size);

/* Carries out the plan for `facts`, which the caller has gathered under its lock, and loads any
 * cluster secrets. The actors of one node may call this at once. Fails as home_survey_check,
 * home_mount_check, home_secret_check and home_access_check do, or like a write. */
[[nodiscard]] int home_prepare(const settings_t *settings, const start_facts_t *facts,
                               const log_t *log, keys_t *out, char *detail, size_t detail_size);

/* For a plan with SECRET_RESET_MODE: tries that, and logs the outcome. Only the owner of the file
 * may change its mode, and a Pod can have got another user id. */
void home_secret_mode_reset(const char *path, const log_t *log);

#endif
