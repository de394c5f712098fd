/* plan.c: see plan.h. */
#include "store/home/plan.h"

/* If no node has served from the directory, its start decides whether the cluster is secured. */
static bool never_ran(const home_survey_t *home) {
    return home_survey_is_new(home) || home->own == HOME_RESTORED;
}

/* A node that has never joined a cluster may be started again without a secret file. */
static bool needs_secret(const home_survey_t *home) {
    return home->keyed && !home_survey_is_new(home);
}

static directory_step_t directory_step(const start_facts_t *facts) {
    const home_rule_t *rule = home_rule(facts->home.kind);
    const bool may_nest = facts->home.may_nest;
    const start_rule_t start = facts->as_etcd ? rule->as_etcd : rule->draxd;
    switch (start) {
    case START_REFUSE:
        break;
    case START_USE:
        return DIRECTORY_USE;
    case START_NEST:
        return DIRECTORY_NEST;
    case START_NEST_IF_FREE:
        return may_nest ? DIRECTORY_NEST : DIRECTORY_USE;
    case START_NEST_TO_JOIN: /* etcd's own repair of a member removes only member/snap */
        return may_nest && facts->existing && facts->has_peers ? DIRECTORY_NEST : DIRECTORY_REFUSE;
    case START_TAKE_OVER:
        return DIRECTORY_TAKE_OVER;
    case START_RESUME_ALONE:
        return facts->has_peers ? DIRECTORY_REFUSE : DIRECTORY_TAKE_OVER;
    }
    return DIRECTORY_REFUSE;
}

/* Only if nothing depends on an earlier secret. */
static bool may_create_secret(const start_facts_t *facts) {
    const home_survey_t *home = &facts->home;
    if (facts->has_peers)
        return false;
    return facts->as_etcd ? never_ran(home) || !home->keyed : home_survey_is_new(home);
}

static secret_step_t secret_step(const start_facts_t *facts) {
    if (facts->secret == SECRET_FILE_NOT_GIVEN)
        return needs_secret(&facts->home) ? SECRET_REFUSE_NOT_GIVEN : SECRET_UNUSED;
    if (facts->secret == SECRET_FILE_MISSING)
        return may_create_secret(facts) ? SECRET_CREATE : SECRET_REFUSE_MISSING;
    /* Kubernetes' fsGroup widens the mode of every file at each mount, and the node would refuse
     * the file that it has created itself. */
    if (facts->own_secret && facts->secret == SECRET_FILE_OTHER_MODE)
        return SECRET_RESET_MODE;
    return SECRET_LOAD;
}

static keyed_step_t keyed_step(const start_facts_t *facts) {
    const home_survey_t *home = &facts->home;
    if (facts->secret != SECRET_FILE_NOT_GIVEN)
        return never_ran(home) ? KEYED_SET : KEYED_KEEP;
    return home->keyed && !needs_secret(home) ? KEYED_CLEAR : KEYED_KEEP;
}

/* A member's own secret secures no existing store, because nobody has asked for that, and its peer
 * ports are closed. In drop-in mode, ports_step has the refusals. */
static access_step_t access_step(const start_facts_t *facts) {
    const bool has_secret = facts->secret != SECRET_FILE_NOT_GIVEN;
    if (has_secret && (facts->home.keyed || never_ran(&facts->home)))
        return ACCESS_SECURED;
    if (has_secret)
        return facts->open || facts->own_secret ? ACCESS_ANYBODY : ACCESS_SECURING;
    if (facts->open || facts->as_etcd)
        return ACCESS_ANYBODY;
    if (facts->exposed)
        return ACCESS_REFUSE_EXPOSED;
    return facts->etcd_ca ? ACCESS_REFUSE_CA : ACCESS_ANYBODY;
}

static bool will_be_secured(const start_facts_t *facts) {
    const access_step_t access = access_step(facts);
    return access == ACCESS_SECURED || access == ACCESS_SECURING;
}

static ports_step_t single_member_ports(const start_facts_t *facts) {
    const home_kind_t kind = facts->home.kind;
    if (facts->existing && (kind == HOME_EMPTY || kind == HOME_REMAINS))
        return PORTS_REFUSE_NO_CLUSTER;
    if (facts->own_secret)
        return PORTS_CLOSED;
    return will_be_secured(facts) ? PORTS_OPEN_IF_FREE : PORTS_CLOSED_UNSECURED;
}

static ports_step_t ports_step(const start_facts_t *facts) {
    if (!facts->as_etcd)
        return PORTS_OPEN;
    if (!facts->has_peers)
        return single_member_ports(facts);
    if (will_be_secured(facts))
        return PORTS_OPEN;
    if (needs_secret(&facts->home))
        return PORTS_REFUSE_NO_SECRET;
    if (facts->tls)
        return PORTS_REFUSE_TLS;
    return facts->peer_ports_wider ? PORTS_REFUSE_WIDER : PORTS_OPEN_TO_ALL;
}

start_plan_t start_plan(const start_facts_t *facts) {
    return (start_plan_t){.directory = directory_step(facts),
                          .secret = secret_step(facts),
                          .keyed = keyed_step(facts),
                          .access = access_step(facts),
                          .ports = ports_step(facts)};
}
