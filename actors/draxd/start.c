/* start.c: see start.h. Each step returns 0 or an exit code. */
#include "actors/draxd/start.h"

#include <signal.h>
#include <unistd.h>

#include "actors/draxd/check.h"
#include "actors/draxd/notify.h"
#include "actors/draxd/process.h"
#include "actors/draxd/supervisor.h"
#include "actors/storage/storage_actor.h"
#include "broker/error.h"
#include "store/home/claim.h"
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

static int lock_take(const settings_t *settings, const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    int rc = home_make(settings->home, detail, sizeof detail);
    return rc ? process_refusal(rc, detail, log) : process_lock("lock", settings, log);
}

/* Looks again, because a takeover or the lock's last holder may have changed the directory. */
static int files_prepare(const settings_t *settings, const as_etcd_t *etcd, ports_step_t chosen,
                         const log_t *log) {
    char detail[LIMIT_LOG_LINE_BYTES];
    const start_facts_t facts = facts_gather(settings, etcd);
    if (start_plan(&facts).ports != chosen) {
        log_error(log, "another program has just changed the data directory %s: start again",
                  settings->home);
        return EXIT_UNAVAILABLE;
    }
    int rc = home_prepare(settings, &facts, log, &(keys_t){0}, detail, sizeof detail);
    if (rc)
        return process_refusal(rc, detail, log);
    rc = etcd ? home_etcd_guard(settings->home) : 0;
    if (rc) /* a node must start on a full disk, too */
        log_warning(log, "cannot create the file %s/member, which keeps etcd out: %s",
                    settings->home, error_text(rc));
    return 0;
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

    if (plan.directory == DIRECTORY_TAKE_OVER)
        code = take_over(settings);
    if (code == 0)
        code = lock_take(settings, log);
    if (code == 0)
        code = files_prepare(settings, etcd, plan.ports, log);
    return code ? code : supervisor_run(settings, signal_fd, log);
}
