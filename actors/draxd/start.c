/* start.c: see start.h. Each step returns 0 or an exit code. */
#include "actors/draxd/start.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "actors/draxd/check.h"
#include "actors/draxd/notify.h"
#include "actors/draxd/process.h"
#include "actors/draxd/supervisor.h"
#include "actors/storage/storage_actor.h"
#include "broker/error.h"
#include "store/home/claim.h"
#include "store/home/member_folder.h"
#include "store/home/nest.h"
#include "store/home/owner.h"
#include "store/home/prepare.h"
#include "store/home/takeover.h"

static int idle_wait(const settings_t *settings, const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    return process_refusal(home_idle_wait(settings->home, detail, sizeof detail), detail, log);
}

static start_facts_t facts_gather(const settings_t *settings, const as_etcd_t *etcd) {
    start_facts_t facts = start_facts(settings);
    if (etcd)
        as_etcd_facts_add(etcd, settings, &facts);
    return facts;
}

/* Converting a large database can take longer than systemd allows for a start. */
static void start_extend(void *notify) {
    notify_starting(notify);
}

/* SIGTERM ends the process meanwhile, because the next start repeats or finishes the takeover. */
static int take_over(const settings_t *settings) {
    char detail[LIMIT_LOG_LINE_BYTES];
    const log_t log = as_etcd_log(settings);
    notify_t notify = notify_open();
    const takeover_options_t options = {&log, start_extend, &notify, storage_first_start_bytes};
    sigset_t none, blocked;
    sigemptyset(&none);
    (void) sigprocmask(SIG_SETMASK, &none, &blocked);
    int rc = home_take_over(settings, &options, detail, sizeof detail);
    (void) sigprocmask(SIG_SETMASK, &blocked, NULL);
    if (notify.fd >= 0)
        (void) close(notify.fd);
    return rc ? process_refusal(DRAX_ECONFIG, detail, &log) : 0;
}

static int layout_make(settings_t *settings, directory_step_t step, const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    if (step == DIRECTORY_USE)
        return 0;
    int code = step == DIRECTORY_TAKE_OVER
                   ? take_over(settings)
                   : process_refusal(home_nest(settings->home, detail, sizeof detail), detail, log);
    settings_layout_set(settings, layout_find(settings->data_directory));
    return code;
}

/* Also warns if member/ is not the whole store. */
static void note_leave(const settings_t *settings) {
    const log_t log = as_etcd_log(settings);
    const layout_t layout = settings_layout(settings);
    int rc = member_note_write(&layout);
    if (rc) /* a node must start on a full disk, too */
        log_warning(&log, "cannot create the note for etcd's operators in %s/member: %s",
                    layout.data, error_text(rc));
    if (!layout.nested)
        log_warning(&log,
                    "%s/member is not the data: a copy of it is no backup, and deleting it resets "
                    "nothing. UPGRADING.md says how to move the data in there",
                    settings->home);
    else if (settings->etcd_own_secret &&
             strcmp(settings->key, layout_path(layout.home, "drax.key").text) != 0)
        log_warning(&log,
                    "a copy of member/ lacks the cluster secret file %s, and cannot start "
                    "without it. Stop the member, and move that file into %s",
                    settings->key, settings->home);
}

static int lock_take(settings_t *settings, home_anchor_t *anchor, const log_t *log) {
    int code = process_home_make(settings, anchor, log);
    as_etcd_secret_find(settings); /* in the final layout */
    return code ? code : process_lock("lock", settings, log);
}

/* Looks again, because a takeover or the lock's last holder may have changed the directory. */
static int files_prepare(const settings_t *settings, const as_etcd_t *etcd, ports_step_t chosen,
                         const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    const start_facts_t facts = facts_gather(settings, etcd);
    const start_plan_t plan = start_plan(&facts);
    if (plan.ports != chosen) {
        log_error(log, HOME_CHANGED_FORMAT, settings->home);
        return EXIT_UNAVAILABLE;
    }
    int rc = home_prepare(settings, &facts, log, &(keys_t){0}, detail, sizeof detail);
    if (rc == 0 && plan.secret == SECRET_RESET_MODE)
        home_secret_mode_reset(settings->key, log);
    if (rc == 0 && etcd)
        note_leave(settings);
    return process_refusal(rc, detail, log);
}

/* The link goes with the node, because scripts expect an empty directory once member/ is gone. But
 * a link that leads to another store belongs to that one. */
static int supervise(settings_t *settings, home_anchor_t *anchor, int signal_fd, const log_t *log) {
    const layout_t layout = settings_layout(settings);
    if (layout.nested && layout_link_create(layout.data))
        owner_give_new(layout.data, layout_path(layout.data, "run").text);
    else if (layout.nested)
        log_warning(log, "cannot create the link %s/run, which drax-cli needs before 0.7.0: %s",
                    layout.data, strerror(errno));
    int code = supervisor_run(settings, anchor, signal_fd, log);
    if (home_anchor_check(anchor) == 0 || access(layout_path(layout.data, "run").text, F_OK) != 0)
        layout_link_remove(layout.data);
    return code;
}

int start_run(settings_t *settings, const as_etcd_t *etcd, const log_t *log) {
    int signal_fd = process_signals(SIGCHLD);
    if (signal_fd < 0)
        return EXIT_SOFTWARE;
    int code = idle_wait(settings, log);
    if (code)
        return code;
    const start_facts_t facts = facts_gather(settings, etcd);
    const start_plan_t plan = start_plan(&facts);
    if (etcd && plan.directory != DIRECTORY_REFUSE) /* the directory's problem comes first */
        code = as_etcd_ports_choose(etcd, settings, plan.ports);
    if (code == 0)
        code = check_start(&(check_t){settings, &facts.home, plan, log});
    if (code)
        return code;

    home_anchor_t anchor; /* held until the process ends, like the lock */
    code = layout_make(settings, plan.directory, log);
    if (code == 0)
        code = lock_take(settings, &anchor, log);
    if (code == 0)
        code = files_prepare(settings, etcd, plan.ports, log);
    return code ? code : supervise(settings, &anchor, signal_fd, log);
}
