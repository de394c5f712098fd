// Converts requests and their options to C.

package libdrax

/*
#include <drax.h>
#include <stdlib.h>
extern void draxGoPage(void *, drax_result_t *);
*/
import "C"

import (
	"time"
	"unsafe"
)

// Fence is one grant of a lock.
type Fence struct {
	Key   string
	Token uint64
}

// Kind is drax_request_kind_t, which says whether a request may be sent again.
type Kind int

// See drax.h. Read is the zero value.
const (
	Read  Kind = C.DRAX_READ
	Write Kind = C.DRAX_WRITE
	Once  Kind = C.DRAX_ONCE
)

// Request is a call of the protocol. Params are string, []byte, uint64, bool or nil, or []any or
// map[string]any of these.
type Request struct {
	Method string
	Kind   Kind
	Params []any
	Options
}

// Options are those of drax_options_t. A zero field is not sent.
type Options struct {
	TTL                                         time.Duration
	Lease, Limit, Revision                      uint64
	Stale, KeysOnly, Reverse, NoCount, AllPages bool
	Fence                                       Fence
	whole                                       unsafe.Pointer // for draxGoPage, or nil
}

// encode returns nil when out of memory.
func (r *Request) encode() *C.drax_request_t {
	method := C.CString(r.Method)
	defer C.free(unsafe.Pointer(method))
	request := C.drax_request_new(method, C.drax_request_kind_t(r.Kind))
	if request == nil {
		return nil
	}
	for _, param := range r.Params {
		paramAdd(request, param)
	}
	return request
}

func (r *Request) submit(
	drax *C.drax_t, options *C.drax_options_t, done *C.drax_done_fn, arg unsafe.Pointer,
) C.int {
	request := r.encode()
	if request == nil {
		return C.DRAX_ERR_NO_MEMORY
	}
	defer C.drax_request_destroy(&request)
	return C.drax_request_submit(drax, request, options, done, arg)
}

func paramAdd(request *C.drax_request_t, param any) {
	switch param := param.(type) {
	case nil:
		C.drax_request_nil_add(request)
	case string: // packed as text if it is valid UTF-8
		data, size := bytesOf([]byte(param))
		C.drax_request_key_add(request, data, size)
	case []byte:
		data, size := bytesOf(param)
		C.drax_request_value_add(request, data, size)
	case uint64:
		C.drax_request_uint_add(request, C.uint64_t(param))
	case bool:
		C.drax_request_bool_add(request, C.bool(param))
	case []any:
		C.drax_request_array_add(request, C.size_t(len(param)))
		for _, item := range param {
			paramAdd(request, item)
		}
	case map[string]any:
		C.drax_request_map_add(request, C.size_t(len(param)))
		for name, value := range param {
			paramAdd(request, name)
			paramAdd(request, value)
		}
	default:
		panic("drax: a parameter has a type that the protocol lacks")
	}
}

// build returns nil when out of memory. A timeout of 0 is that of the client.
func (o *Options) build(timeout time.Duration) *C.drax_options_t {
	options := C.drax_options_new()
	if options == nil {
		return nil
	}
	C.drax_options_timeout_set(options, C.uint64_t(Milliseconds(timeout)))
	if *o == (Options{}) {
		return options
	}
	C.drax_options_ttl_set(options, C.uint64_t(Milliseconds(o.TTL)))
	C.drax_options_lease_set(options, C.uint64_t(o.Lease))
	C.drax_options_limit_set(options, C.uint64_t(o.Limit))
	C.drax_options_revision_set(options, C.uint64_t(o.Revision))
	C.drax_options_stale_set(options, C.bool(o.Stale))
	C.drax_options_keys_only_set(options, C.bool(o.KeysOnly))
	C.drax_options_reverse_set(options, C.bool(o.Reverse))
	C.drax_options_count_set(options, C.bool(!o.NoCount))
	C.drax_options_all_pages_set(options, C.bool(o.AllPages))
	C.drax_options_page_set(options, (*C.drax_page_fn)(C.draxGoPage), o.whole)
	lock, lockSize := bytesOf([]byte(o.Fence.Key))
	if C.drax_options_fence_set(options, lock, lockSize, C.uint64_t(o.Fence.Token)) != 0 {
		C.drax_options_destroy(&options)
	}
	return options
}

// Fields returns the options of an operation inside a transaction, by their names in the protocol.
func (o *Options) Fields() map[string]any {
	fields := map[string]any{
		"ttl_ms": Milliseconds(o.TTL), "lease": o.Lease, "limit": o.Limit, "revision": o.Revision,
		"stale": o.Stale, "keys_only": o.KeysOnly, "reverse": o.Reverse,
	}
	for name, value := range fields {
		if value == uint64(0) || value == false {
			delete(fields, name)
		}
	}
	return fields
}
