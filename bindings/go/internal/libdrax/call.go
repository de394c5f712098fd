// Submits calls to C, and waits for their outcome within the limits of a context.

package libdrax

/*
#include <drax.h>
extern void draxGoDone(void *, int, char *, drax_result_t *);
*/
import "C"

import (
	"context"
	"errors"
	"time"
	"unsafe"

	"github.com/docker/libkv/store"
)

// A call has the same deadline in libdrax as its context. The two clocks may differ by this much.
// Only libdrax knows whether a write was sent, so its verdict is worth this wait.
const deadlineSlack = 20 * time.Millisecond

// A submitter is a drax_..._submit function with its other arguments bound. It needs the mutex.
type submitter func(done *C.drax_done_fn, arg unsafe.Pointer) C.int

// A call is what a submitter has started.
type call struct {
	arg    unsafe.Pointer // nil: it has ended
	done   chan struct{}  // closed when the fields below are set
	code   C.int
	detail string
	result Result
	err    error
}

var errNoRoom = Failure(C.DRAX_ERR_UNAVAILABLE, "not sent: earlier calls got no answer in time")

// Call sends a request and waits for its outcome. It retries until the deadline of ctx, or for the
// client's timeout if ctx has no deadline.
func (c *Conn) Call(ctx context.Context, request Request) (Result, error) {
	if !request.AllPages {
		return c.send(ctx, request)
	}
	var whole Result
	request.whole = NewHandle(&whole)
	defer FreeHandle(request.whole)
	last, err := c.send(ctx, request)
	return whole.with(last), err
}

//export draxGoPage
func draxGoPage(arg unsafe.Pointer, page *C.drax_result_t) {
	whole := HandleValue(arg).(*Result)
	*whole = whole.with(resultOf(page))
	C.drax_result_destroy(&page)
}

func (c *Conn) send(ctx context.Context, request Request) (Result, error) {
	if ctx.Done() == nil && len(c.slots) == 0 && c.lone.TryLock() {
		defer c.lone.Unlock()
		return c.callAlone(&request)
	}
	return c.await(ctx, request.Options, request.submit)
}

// await runs a submit function that takes options.
func (c *Conn) await(
	ctx context.Context, options Options,
	submit func(*C.drax_t, *C.drax_options_t, *C.drax_done_fn, unsafe.Pointer) C.int,
) (Result, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(c.timeout)
	}
	result, err := c.run(ctx, deadline, func(done *C.drax_done_fn, arg unsafe.Pointer) C.int {
		left := time.Until(deadline)
		if left <= 0 {
			return C.DRAX_ERR_UNAVAILABLE
		}
		if options.AllPages && !ok {
			left = 0 // the client's timeout applies to each page
		}
		cOptions := options.build(left)
		if cOptions == nil {
			return C.DRAX_ERR_NO_MEMORY
		}
		defer C.drax_options_destroy(&cOptions)
		return submit(c.drax, cOptions, done, arg)
	})
	return result, withCause(ctx, c.explain(err))
}

// run waits until libdrax has room for the call, and then for its outcome.
func (c *Conn) run(ctx context.Context, deadline time.Time, submit submitter) (Result, error) {
	if ctx.Err() != nil {
		return nil, errNotSent
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-timer.C:
		return nil, errNoRoom
	case <-ctx.Done():
		return nil, errNotSent
	}
	for {
		c.mutex.Lock()
		started := c.start(submit)
		if started.code != C.DRAX_ERR_FULL {
			c.mutex.Unlock()
			return c.finish(ctx, started)
		}
		progress := c.nextProgress()
		c.mutex.Unlock()
		select {
		case <-progress:
		case <-timer.C:
			return nil, errNoRoom
		case <-ctx.Done():
			return nil, errNotSent
		}
	}
}

// start must be called with the mutex held.
func (c *Conn) start(submit submitter) *call {
	started := &call{done: make(chan struct{})}
	started.arg = NewHandle(started)
	var code C.int = C.DRAX_ERR_CLOSED
	if c.drax != nil {
		code = submit((*C.drax_done_fn)(C.draxGoDone), started.arg)
	}
	if code != 0 {
		draxGoDone(started.arg, code, nil, nil)
	}
	return started
}

// finish waits for the outcome of a call, and cancels the call if ctx ends first.
func (c *Conn) finish(ctx context.Context, started *call) (Result, error) {
	select {
	case <-started.done:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			started.waitUntil(time.Now().Add(deadlineSlack))
		}
		c.mutex.Lock()
		if started.arg != nil && c.drax != nil {
			C.drax_cancel(c.drax, started.arg)
		}
		c.mutex.Unlock()
		<-started.done
	}
	return started.result, started.err
}

func (started *call) waitUntil(deadline time.Time) {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-started.done:
	case <-timer.C:
	}
}

//export draxGoDone
func draxGoDone(arg unsafe.Pointer, code C.int, detail *C.char, result *C.drax_result_t) {
	ended := HandleValue(arg).(*call)
	FreeHandle(arg)
	ended.arg, ended.code, ended.detail = nil, code, C.GoString(detail)
	ended.result, ended.err = resultOf(result), Failure(int(code), ended.detail)
	close(ended.done)
}

// withCause adds the error of ctx to a failure that the end of ctx has caused.
func withCause(ctx context.Context, err error) error {
	if err == nil || !(errors.Is(err, store.ErrNotReachable) || errors.Is(err, ErrTimeout) ||
		errors.Is(err, errInterrupted)) {
		return err
	}
	cause := ctx.Err()
	if deadline, ok := ctx.Deadline(); cause == nil && ok && time.Until(deadline) < deadlineSlack {
		cause = context.DeadlineExceeded
	}
	if cause == nil {
		return err
	}
	if errors.Is(err, errInterrupted) {
		err = errAbandoned
	}
	return WithCause(cause, err)
}
