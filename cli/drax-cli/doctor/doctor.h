/* doctor.h: what is wrong with a cluster, judged by what its members say. It asks nobody.
 *
 *   finding = {"finding": KIND, "node": ADDR?, "text": SENTENCES, "commands": [LINE...]?}
 *
 * A text says what is wrong, then what to do. The kinds are in docs/MONITORING.md.
 */
#ifndef DRAX_CLI_DOCTOR_H
#define DRAX_CLI_DOCTOR_H

#include "cli/survey/survey.h"

/* Between the two reports: what is over by then, as an election, is no finding. */
#define DOCTOR_PAUSE_MS 1500u

typedef struct doctor {
    const json_t *before, *report; /* of survey.h */
    const json_t *backup;          /* the record of the last one (backup.h); NULL: none is known */
    long long now_s;
    json_t *findings; /* an array */
    bool incomplete;  /* out of memory */
} doctor_t;

/* Adds all findings, the gravest first (cluster.c). */
void doctor_judge(doctor_t *self);
/* Those about one member (member.c). */
void doctor_member_judge(doctor_t *self, const json_t *member);
/* Those about the pools that users share at one member (pools.c). */
void doctor_pools_judge(doctor_t *self, const json_t *member);

/* Adds one, and lends it; `member` may be NULL (findings.c, and so the rest). */
json_t *doctor_find(doctor_t *self, const char *kind, const json_t *member, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Member `at` of a report; NULL after the last. */
const json_t *doctor_member(const json_t *report, size_t at);
bool doctor_answers(const json_t *member);

#endif
