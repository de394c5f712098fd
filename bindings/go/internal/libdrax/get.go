// Gets and exists calls, which an embedded node may answer on the calling goroutine.

package libdrax

// #include <drax.h>
import "C"

import (
	"context"

	"github.com/docker/libkv/store"
)

// The options that a direct get can have. All clients share them.
var directOptions = map[Options]*C.drax_options_t{
	{}:            nil,
	{Stale: true}: (&Options{Stale: true}).build(0),
}

// Get is Call for the method "get".
func (c *Conn) Get(ctx context.Context, key string, options Options) (*store.KVPair, error) {
	if cOptions, allowed := directOptions[options]; allowed && c.embedded && ctx.Err() == nil {
		if pair, err := c.getDirect(key, cOptions); pair != nil || err != nil {
			return pair, err
		}
	}
	result, err := c.Call(ctx, Request{Method: "get", Params: []any{key}, Options: options})
	if err != nil {
		return nil, err
	}
	return result.Pair(), nil
}

// getDirect returns neither a pair nor an error if the get would have to wait.
func (c *Conn) getDirect(key string, cOptions *C.drax_options_t) (*store.KVPair, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.drax == nil {
		return nil, nil
	}
	var result *C.drax_result_t
	name, nameSize := bytesOf([]byte(key))
	code := C.drax_get_try(c.drax, name, nameSize, cOptions, &result)
	if code == C.DRAX_WOULD_WAIT {
		return nil, nil
	}
	if code != 0 {
		return nil, c.lastFailure(code)
	}
	defer C.drax_result_destroy(&result)
	var keySize, valueSize C.size_t
	stored, value := C.drax_result_key(result, &keySize), C.drax_result_value(result, &valueSize)
	pair := pairOf(stored, value, keySize, valueSize, C.drax_result_index(result))
	return &pair, nil
}

// Exists is Call for the method "exists".
func (c *Conn) Exists(ctx context.Context, key string, options Options) (bool, error) {
	if cOptions, allowed := directOptions[options]; allowed && c.embedded && ctx.Err() == nil {
		if exists, answered := c.existsDirect(key, cOptions); answered {
			return exists, nil
		}
	}
	result, err := c.Call(ctx, Request{Method: "exists", Params: []any{key}, Options: options})
	return result.Bool("exists"), err
}

// existsDirect leaves any error to the ordinary call.
func (c *Conn) existsDirect(key string, cOptions *C.drax_options_t) (exists, answered bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	var result *C.drax_result_t
	name, nameSize := bytesOf([]byte(key))
	if c.drax == nil || C.drax_exists_try(c.drax, name, nameSize, cOptions, &result) != 0 {
		return false, false
	}
	defer C.drax_result_destroy(&result)
	return bool(C.drax_result_exists(result)), true
}
