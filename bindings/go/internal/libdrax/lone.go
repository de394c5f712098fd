// A call that waits in C. Its goroutine then drives the client itself, which saves waking the pump
// for the request and again for the response. That occupies a thread and cannot be cancelled, so it
// is for one call at a time, whose context never ends.

package libdrax

/*
#include <drax.h>

// The detail belongs to the thread, so one function must make the call and fetch it.
static int draxGoCall(drax_t *drax, const drax_request_t *request, const drax_options_t *options,
                      drax_result_t **out, char *detail, size_t detail_size) {
	int code = drax_request_call(drax, request, options, out);
	if (code != 0)
		drax_error_detail(drax, detail, detail_size);
	return code;
}
*/
import "C"

// callAlone must be called with c.lone held, which keeps Close from destroying the client.
func (c *Conn) callAlone(request *Request) (Result, error) {
	c.mutex.Lock()
	drax := c.drax
	c.mutex.Unlock()
	if drax == nil {
		return nil, ErrClosed
	}
	encoded, options := request.encode(), request.build(0)
	defer C.drax_request_destroy(&encoded)
	defer C.drax_options_destroy(&options)
	if encoded == nil || options == nil {
		return nil, failure(C.DRAX_ERR_NO_MEMORY)
	}
	var result *C.drax_result_t
	var detail [detailBytes]C.char
	code := C.draxGoCall(drax, encoded, options, &result, &detail[0], detailBytes)
	defer C.drax_result_destroy(&result)
	c.mutex.Lock()
	c.announceProgress() // later writes may have waited for this one
	c.mutex.Unlock()
	if code == C.DRAX_ERR_INTERRUPTED { // only Close interrupts
		return nil, ErrClosed
	}
	return resultOf(result), c.explain(Failure(int(code), C.GoString(&detail[0])))
}
