// Converts the error codes of drax.h to Go errors.

package libdrax

// #include <drax.h>
import "C"

import "github.com/docker/libkv/store"

// Error is a failure that libkv has no value for, or one that has more details.
type Error struct {
	Code   string // the protocol's word, such as "TOO_LARGE"
	Detail string
}

func (e *Error) Error() string {
	return "drax: " + e.Code + ": " + e.Detail
}

// Is compares by the code. UNAVAILABLE is libkv's ErrNotReachable, and KEY_EXISTS its ErrKeyExists.
func (e *Error) Is(target error) bool {
	if other, ok := target.(*Error); ok {
		return other.Code == e.Code
	}
	return (target == store.ErrNotReachable && e.Code == "UNAVAILABLE") ||
		(target == store.ErrKeyExists && e.Code == "KEY_EXISTS")
}

// For errors.Is.
var (
	ErrClosed           = failure(C.DRAX_ERR_CLOSED)
	ErrCompacted        = failure(C.DRAX_ERR_COMPACTED)
	ErrLeaseNotFound    = failure(C.DRAX_ERR_LEASE_NOT_FOUND)
	ErrLockLost         = failure(C.DRAX_ERR_LOCK_LOST)
	ErrPermissionDenied = failure(C.DRAX_ERR_PERMISSION_DENIED)
	ErrTimeout          = failure(C.DRAX_ERR_TIMEOUT)
)

var (
	errInterrupted = failure(C.DRAX_ERR_INTERRUPTED)
	errNotSent     = Failure(C.DRAX_ERR_UNAVAILABLE, "the request was not sent")
	errAbandoned   = Failure(C.DRAX_ERR_TIMEOUT, "no answer yet; a write may still be applied")
)

// WithCause returns an error that matches both cause, which is that of a context, and err.
func WithCause(cause, err error) error {
	return &causedError{cause, err}
}

type causedError struct{ cause, err error }

func (e *causedError) Error() string        { return e.cause.Error() + ": " + e.err.Error() }
func (e *causedError) Is(target error) bool { return target == e.cause }
func (e *causedError) Unwrap() error        { return e.err }

// Failure is the error for a code, nil for 0. Users of libkv compare its own values with ==.
func Failure(code int, detail string) error {
	switch code {
	case 0:
		return nil
	case C.DRAX_ERR_KEY_NOT_FOUND:
		return store.ErrKeyNotFound
	case C.DRAX_ERR_KEY_EXISTS:
		return store.ErrKeyExists
	case C.DRAX_ERR_KEY_MODIFIED:
		return store.ErrKeyModified
	case C.DRAX_ERR_PREVIOUS_NOT_SPECIFIED:
		return store.ErrPreviousNotSpecified
	case C.DRAX_ERR_CANNOT_LOCK:
		return store.ErrCannotLock
	}
	if detail == "" {
		detail = C.GoString(C.drax_error_text(C.int(code)))
	}
	return &Error{C.GoString(C.drax_error_name(C.int(code))), detail}
}

// Usage returns the error for an invalid argument or call.
func Usage(detail string) error {
	return Failure(C.DRAX_ERR_USAGE, detail)
}

func failure(code C.int) error {
	return Failure(int(code), "")
}
