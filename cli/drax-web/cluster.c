/* cluster.c: serves /api/cluster, the report of collector.h with the fields "verdict", "backup",
 * "findings" and "changes", and "outside" while the node is outside its cluster. A member that is
 * not healthy has the reason in "unhealthy", and a learner has its state in "learner". The report
 * is cached, so the members are queried at most five times a second, however many browsers are
 * open.
 */
#include <string.h>
#include <time.h>

#include "cli/drax-web/web.h"
#include "cli/status/verdict.h"

#define MEMBER_TIMEOUT_MS 700u
#define REPORT_KEPT_US 200000u

/* Removes what the node reveals only to administrators, and the texts that can name a path or a
 * command, because the web UI has no authentication. */
static void status_trim(json_t *holder) {
    static const char *const hidden[] = {"home",  "key_file", "server_keys", "members",
                                         "pools", "problem",  "warning"};
    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
        (void) json_object_del(json_object_get(holder, "status"), hidden[i]);
    (void) json_object_del(holder, "detail");
}

/* The host and the file of the backup are left out, for the same reason. */
static json_t *backups_json(const backups_t *backups, long long now_s) {
    json_int_t time_s = backup_note_valid(&backups->record) ? backups->record.time_s : 0;
    return json_pack("{s:b,s:b,s:I}", "failed", backups_failed(backups, now_s), "overdue",
                     backups_overdue(backups, now_s), "time_s", time_s);
}

static void verdict_add(json_t *report) {
    static const char *const kinds[] = {[VERDICT_NO_QUORUM] = "no_quorum",
                                        [VERDICT_NO_LEADER] = "no_leader",
                                        [VERDICT_NO_SPACE] = "no_space",
                                        [VERDICT_DEGRADED] = "degraded",
                                        [VERDICT_HEALTHY] = "healthy"};
    const verdict_t verdict = verdict_of_cluster(report);
    (void) json_object_set_new(report, "verdict",
                               json_pack("{s:s,s:i,s:i,s:i,s:i,s:i,s:i,s:i}", "kind",
                                         kinds[verdict.kind], "members", verdict.members,
                                         "unhealthy", verdict.unhealthy, "voters", verdict.voters,
                                         "running", verdict.running, "quorum", verdict.quorum,
                                         "spare", verdict.spare, "wanted", verdict.wanted));
    json_t *member;
    for (size_t i = 0; (member = json_array_get(json_at(report, "members"), i)); i++) {
        const health_t health = verdict_of_member(member);
        if (health.kind != HEALTH_HEALTHY)
            (void) json_object_set_new(member, "unhealthy", json_string(health.text));
        if (verdict_of_learner(member))
            (void) json_object_set_new(member, "learner", json_string(verdict_of_learner(member)));
    }
}

static bool is_outside(const json_t *report) {
    return !json_number_at(report, "status.cluster") ||
           !json_array_size(json_at(report, "members")) ||
           (json_is_false(json_at(report, "status.has_data")) &&
            status_standing(json_at(report, "status")) != STANDING_STARTING);
}

static void report_extend(web_t *self) {
    verdict_add(self->report);
    if (is_outside(self->report))
        (void) json_object_set_new(self->report, "outside", json_true());
    const backups_t backups = backups_recent(self);
    const time_t now_s = time(NULL);
    uint64_t now_ms = stats_now_us(self->stats) / 1000;
    json_t *findings = checkup_update(&self->checkup, self->report, &backups, now_ms, now_s);
    if (findings)
        (void) json_object_set_new(self->report, "findings", findings);
    changes_add(self);
    (void) json_object_set_new(self->report, "backup", backups_json(&backups, now_s));
}

static void report_renew(web_t *self) {
    json_decref(self->report);
    self->report_error = collector_report(self->collector, MEMBER_TIMEOUT_MS, &self->report);
    if (!self->report_error)
        report_extend(self);
    self->report_us = stats_now_us(self->stats);
    const json_t *members = json_object_get(self->report, "members");
    status_trim(self->report);
    for (size_t i = 0; i < json_array_size(members); i++)
        status_trim(json_array_get(members, i));
}

void cluster_serve(exchange_t *exchange) {
    web_t *self = exchange->web;
    pthread_mutex_lock(&self->lock);
    if (stats_now_us(self->stats) >= self->report_us + REPORT_KEPT_US)
        report_renew(self);
    if (self->report_error)
        exchange_fail(exchange, self->report_error);
    else
        exchange_json(exchange, json_incref(self->report));
    pthread_mutex_unlock(&self->lock);
}
