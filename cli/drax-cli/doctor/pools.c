/* pools.c: findings about the resource pools that the users of a node share. `status` reports them
 * only to administrators. */
#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/doctor/doctor.h"
#include "cli/drax-cli/text/words.h"

/* The pools of the member `member_id`. Prefers the status of the node that was contacted first,
 * which may have responded on its local socket even though its port is overloaded. */
static const json_t *pools_of(const json_t *report, long long member_id) {
    if (json_number_at(report, "status.node") == member_id)
        return json_at(report, "status.pools");
    const json_t *member = NULL;
    for (size_t i = 0; (member = doctor_member(report, i)); i++)
        if (json_number_at(member, "id") == member_id)
            return json_at(member, "status.pools");
    return NULL;
}

/* Whether the pool was also full in the first report. A short burst is not a finding. */
static bool was_full(const doctor_t *self, const json_t *member, const char *name) {
    const json_t *pools = pools_of(self->before, json_number_at(member, "id"));
    for (size_t i = 0; i < json_array_size(pools); i++)
        if (json_text_is(json_array_get(pools, i), "pool", name))
            return json_number_at(json_array_get(pools, i), "full") != 0;
    return false;
}

static void pool_find(doctor_t *self, const json_t *member, const json_t *pool) {
    const char *user = json_text_at(pool, "user"), *name = json_text_at(pool, "pool");
    long long held = json_number_at(pool, "held"), size = json_number_at(pool, "size");
    char *quoted = words_quote(user); /* a name may have any character that a shell acts on */
    if (strcmp(user, "@anybody") == 0)
        doctor_find(self, "pool", member,
                    "clients hold %lld of its %lld %s and are refused more. Look for a client that "
                    "leaks them; with authentication enabled, each user has its own share",
                    held, size, name);
    else if (strcmp(user, "@unknown") == 0)
        doctor_find(
            self, "pool", member,
            "clients that have sent no request, or whose public key belongs to no user, hold %lld "
            "of its %lld %s. Find them by their addresses (ss -tn), and stop them",
            held, size, name);
    else if (self->anonymous)
        doctor_find(self, "pool", member, "one user holds %lld of its %lld %s and is refused more",
                    held, size, name);
    else if (user[0] == '@')
        doctor_find(self, "pool", member,
                    "the administrator %s holds %lld of its %lld %s and is refused more. Look for "
                    "a client that leaks them",
                    user, held, size, name);
    else
        doctor_advise_change(
            self,
            doctor_find(self, "pool", member,
                        "user %s holds %lld of its %lld %s and is refused more. Fix that client",
                        user, held, size, name),
            "To end its load at once, run drax-cli user remove %s%s", user[0] == '-' ? "-- " : "",
            quoted ? quoted : "NAME");
    free(quoted);
}

void doctor_pools_judge(doctor_t *self, const json_t *member) {
    const json_t *pools = pools_of(self->report, json_number_at(member, "id"));
    for (size_t i = 0; i < json_array_size(pools); i++) {
        const json_t *pool = json_array_get(pools, i);
        if (json_number_at(pool, "full") && was_full(self, member, json_text_at(pool, "pool")))
            pool_find(self, member, pool);
    }
}
