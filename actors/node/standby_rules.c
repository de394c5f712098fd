/* standby_rules.c: see standby_rules.h. */
#include "actors/node/standby_rules.h"

#include "drax.h"

standby_decision_t standby_decide(standby_phase_t phase, const standby_facts_t *facts) {
    if (!facts->same_place)
        return (standby_decision_t){STANDBY_REPORT_GONE, phase};
    if (phase.state == STANDBY_RUNNING)
        return (standby_decision_t){STANDBY_REPORT_RUNNING, phase};
    const bool paused = phase.state == STANDBY_PAUSED && facts->now_ms < phase.until_ms;
    const standby_phase_t ready = {.state = STANDBY_READY};
    if (facts->live) /* that node may fail as soon as this one has, so a pause goes on */
        return (standby_decision_t){STANDBY_REPORT_RUNNING, paused ? phase : ready};
    if (paused || phase.state == STANDBY_BARRED || !facts->has_room)
        return (standby_decision_t){STANDBY_KEEP_REPORT, phase};
    return (standby_decision_t){STANDBY_TAKE_OVER, phase};
}

standby_phase_t standby_after_start(standby_phase_t phase, int error, bool barred,
                                    uint64_t now_ms) {
    if (error == 0)
        return (standby_phase_t){.state = STANDBY_RUNNING};
    if (error == DRAX_ERR_IN_USE && phase.state == STANDBY_READY)
        return (standby_phase_t){STANDBY_PORT_WAIT, now_ms + STANDBY_PORT_WAIT_MS};
    if (error == DRAX_ERR_IN_USE && phase.state == STANDBY_PORT_WAIT && now_ms < phase.until_ms)
        return phase;
    return standby_after_failure(barred, now_ms);
}

standby_phase_t standby_after_failure(bool barred, uint64_t now_ms) {
    return (standby_phase_t){barred ? STANDBY_BARRED : STANDBY_PAUSED, now_ms + STANDBY_PAUSE_MS};
}
