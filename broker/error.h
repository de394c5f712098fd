/* error.h: the internal error codes and their texts.
 *
 * Functions return 0 or one of these negative codes. What a client sees are the protocol's codes
 * (rpc.h); the mapping is made where an answer is written.
 */
#ifndef DRAX_BROKER_ERROR_H
#define DRAX_BROKER_ERROR_H

#include <stddef.h>

#define DRAX_ERRORS(X)                                                                             \
    X(ENOMEM, -1, "out of memory")                                                                 \
    X(EINVAL, -2, "invalid argument")                                                              \
    X(EIO, -3, "input/output error")                                                               \
    X(ENOSPC, -4, "no space left")                                                                 \
    X(ECORRUPT, -5, "damaged data")                                                                \
    X(EPROTO, -6, "malformed message")                                                             \
    X(EVERSION, -7, "unsupported version")                                                         \
    X(EAGAIN, -8, "temporarily unavailable")                                                       \
    X(ENOTFOUND, -9, "not found")                                                                  \
    X(EEXIST, -10, "already exists")                                                               \
    X(EINUSE, -11, "in use")                                                                       \
    X(ECOMPACTED, -12, "compacted")                                                                \
    X(ENOTLEADER, -13, "not the leader")                                                           \
    X(EPENDING, -14, "another membership change is pending")                                       \
    X(ETOOLARGE, -15, "too large")                                                                 \
    X(ETIMEDOUT, -16, "timed out")                                                                 \
    X(ECONFIG, -17, "bad configuration")                                                           \
    X(EUSAGE, -18, "bad usage")                                                                    \
    X(EUNSOUND, -19, "the state does not match its digest")                                        \
    X(ESILENT, -20, "the learner is not responding")                                               \
    X(ESNAPSHOT, -21, "the learner is waiting for a snapshot")                                     \
    X(EBEHIND, -22, "the learner is not keeping up with the log")                                  \
    X(EVACATED, -23, "the data directory was abandoned")                                           \
    X(EBUDGET, -24, "the work budget is used up")                                                  \
    X(EMFILE, -25, "too many open files")                                                          \
    X(ECONVERT, -26, "no space to convert the data directory")                                     \
    X(EACCES, -27, "permission denied")                                                            \
    X(EGONE, -28, "the data directory was deleted, moved or replaced")

enum {
#define X(name, code, text) DRAX_##name = (code),
    DRAX_ERRORS(X)
#undef X
        DRAX_OK = 0
};

/* The text of one of the codes above; "unknown error" for any other. Static storage. */
const char *error_text(int code);

/* The code for the errno `error` of a failed system call: DRAX_ENOSPC, DRAX_ENOMEM, DRAX_EMFILE,
 * DRAX_EACCES, or else DRAX_EIO. */
int error_of_errno(int error);

/* Returns the same, and writes the formatted text, a colon and strerror(error) to `detail`. */
__attribute__((format(printf, 4, 5))) int error_describe(int error, char *detail,
                                                         size_t detail_size, const char *format,
                                                         ...);

#endif
