// Passes requests to C, and converts their results.

package libdrax

/*
#include <drax.h>
#include <stdlib.h>
extern void draxGoDone(void *, int, char *, drax_result_t *);
*/
import "C"

import (
	"time"
	"unsafe"

	"github.com/docker/libkv/store"
)

// Fence is one grant of a lock.
type Fence struct {
	Key   string
	Token uint64
}

// Request is a call of the protocol. Params are string, []byte, uint64 or nil.
type Request struct {
	Method string
	Writes bool
	Params []any
	TTL    time.Duration
	After  string
	Fence  Fence
}

// Result has the fields of an answer that libkv needs.
type Result struct {
	Pair         store.KVPair
	Pairs        []*store.KVPair
	Exists, More bool
}

type outcome struct {
	result Result
	err    error
}

var errNoRoom = Failure(C.DRAX_ERR_UNAVAILABLE, "not sent: earlier calls got no answer in time")

// Call sends a request and waits for its outcome.
func (c *Conn) Call(request Request) (Result, error) {
	deadline := time.Now().Add(c.timeout)
	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-timer.C:
		return Result{}, errNoRoom
	}
	done := <-c.submit(func(done *C.drax_done_fn, arg unsafe.Pointer) C.int {
		for c.drax != nil {
			if code := request.submit(c.drax, deadline, done, arg); code != C.DRAX_ERR_FULL {
				return code
			}
			c.room.Wait()
		}
		return C.DRAX_ERR_CLOSED
	})
	return done.result, done.err
}

// submit runs a drax_..._submit under the mutex. The channel gets one outcome.
func (c *Conn) submit(function func(*C.drax_done_fn, unsafe.Pointer) C.int) <-chan outcome {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	done := make(chan outcome, 1)
	arg := argNew(done)
	if code := function((*C.drax_done_fn)(C.draxGoDone), arg); code != 0 {
		draxGoDone(arg, code, nil, nil)
	}
	return done
}

//export draxGoDone
func draxGoDone(arg unsafe.Pointer, code C.int, detail *C.char, result *C.drax_result_t) {
	argValue(arg).(chan outcome) <- outcome{resultOf(result), Failure(int(code), C.GoString(detail))}
	argFree(arg)
}

func (r *Request) submit(
	drax *C.drax_t, deadline time.Time, done *C.drax_done_fn, arg unsafe.Pointer,
) C.int {
	left := milliseconds(time.Until(deadline))
	if left == 0 {
		return C.DRAX_ERR_UNAVAILABLE
	}
	request, options := r.requestNew(), r.optionsNew()
	defer C.drax_request_destroy(&request)
	defer C.drax_options_destroy(&options)
	if request == nil || options == nil {
		return C.DRAX_ERR_NO_MEMORY
	}
	C.drax_options_timeout_set(options, left)
	return C.drax_request_submit(drax, request, options, done, arg)
}

func (r *Request) requestNew() *C.drax_request_t {
	method := C.CString(r.Method)
	defer C.free(unsafe.Pointer(method))
	var kind C.drax_request_kind_t = C.DRAX_READ
	if r.Writes {
		kind = C.DRAX_WRITE
	}
	request := C.drax_request_new(method, kind)
	for i := 0; request != nil && i < len(r.Params); i++ {
		paramAdd(request, r.Params[i])
	}
	return request
}

func paramAdd(request *C.drax_request_t, param any) {
	switch param := param.(type) {
	case string:
		data, size := bytesOf([]byte(param))
		C.drax_request_key_add(request, data, size)
	case []byte:
		data, size := bytesOf(param)
		C.drax_request_value_add(request, data, size)
	case uint64:
		C.drax_request_uint_add(request, C.uint64_t(param))
	default:
		C.drax_request_nil_add(request)
	}
}

func (r *Request) optionsNew() *C.drax_options_t {
	options := C.drax_options_new()
	if options == nil {
		return nil
	}
	C.drax_options_ttl_set(options, milliseconds(r.TTL))
	after, afterSize := bytesOf([]byte(r.After))
	lock, lockSize := bytesOf([]byte(r.Fence.Key))
	if C.drax_options_after_set(options, after, afterSize) != 0 ||
		C.drax_options_fence_set(options, lock, lockSize, C.uint64_t(r.Fence.Token)) != 0 {
		C.drax_options_destroy(&options)
	}
	return options
}

func pairOf(key, value unsafe.Pointer, keySize, valueSize C.size_t, index C.uint64_t) store.KVPair {
	return store.KVPair{
		Key:       C.GoStringN((*C.char)(key), C.int(keySize)),
		Value:     C.GoBytes(value, C.int(valueSize)),
		LastIndex: uint64(index),
	}
}

func resultOf(from *C.drax_result_t) Result {
	var keySize, valueSize C.size_t
	key, value := C.drax_result_key(from, &keySize), C.drax_result_value(from, &valueSize)
	result := Result{
		Pair:   pairOf(key, value, keySize, valueSize, C.drax_result_index(from)),
		Exists: bool(C.drax_result_exists(from)),
		More:   bool(C.drax_result_more(from)),
	}
	for at, count := C.size_t(0), C.drax_result_pair_count(from); at < count; at++ {
		key = C.drax_result_pair_key(from, at, &keySize)
		value = C.drax_result_pair_value(from, at, &valueSize)
		pair := pairOf(key, value, keySize, valueSize, C.drax_result_pair_index(from, at))
		result.Pairs = append(result.Pairs, &pair)
	}
	return result
}
