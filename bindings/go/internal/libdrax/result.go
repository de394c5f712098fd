// Copies results from C.

package libdrax

// #include <drax.h>
import "C"

import (
	"unsafe"

	"github.com/docker/libkv/store"
)

// Result is a map of the protocol. Its methods return the zero value for a missing field.
type Result map[string]any

func resultOf(from *C.drax_result_t) Result {
	result, _ := fieldOf(C.drax_result_map(from)).(Result)
	return result
}

func fieldOf(field *C.drax_field_t) any {
	switch C.drax_field_kind(field) {
	case C.DRAX_FIELD_BOOL:
		return bool(C.drax_field_bool(field))
	case C.DRAX_FIELD_INTEGER:
		return uint64(C.drax_field_uint(field))
	case C.DRAX_FIELD_BYTES:
		return bytesOfField(field)
	case C.DRAX_FIELD_ARRAY:
		items := make([]any, C.drax_field_count(field))
		for at := range items {
			items[at] = fieldOf(C.drax_field_at(field, C.size_t(at)))
		}
		return items
	case C.DRAX_FIELD_MAP:
		result := Result{}
		for at, count := C.size_t(0), C.drax_field_count(field); at < count; at++ {
			name, item := string(bytesOfField(C.drax_field_name(field, at))), C.drax_field_at(field, at)
			if name == "pairs" {
				result[name] = pairsOf(item)
			} else {
				result[name] = fieldOf(item)
			}
		}
		return result
	}
	return nil
}

var keyName, valueName, indexName = C.CString("key"), C.CString("value"), C.CString("index")

// pairsOf copies a page of any length with four calls into C. The pairs share no memory, so that a
// program that keeps one does not keep the page.
func pairsOf(field *C.drax_field_t) []*store.KVPair {
	pairs := make([]*store.KVPair, C.drax_field_count(field))
	if len(pairs) == 0 {
		return pairs
	}
	numbers, data := make([]C.uint64_t, len(pairs)), make([]*C.char, len(pairs))
	C.drax_field_column(field, keyName, &numbers[0], &data[0])
	for at := range pairs {
		pairs[at] = &store.KVPair{Key: C.GoStringN(data[at], C.int(numbers[at]))}
	}
	C.drax_field_column(field, valueName, &numbers[0], &data[0])
	for at, pair := range pairs {
		if data[at] != nil {
			pair.Value = C.GoBytes(unsafe.Pointer(data[at]), C.int(numbers[at]))
		}
	}
	C.drax_field_column(field, indexName, &numbers[0], nil)
	for at, pair := range pairs {
		pair.LastIndex = uint64(numbers[at])
	}
	return pairs
}

func bytesOfField(field *C.drax_field_t) []byte {
	var size C.size_t
	data := C.drax_field_bytes(field, &size)
	return C.GoBytes(data, C.int(size))
}

func pairOf(key, value unsafe.Pointer, keySize, valueSize C.size_t, index C.uint64_t) store.KVPair {
	return store.KVPair{
		Key:       C.GoStringN((*C.char)(key), C.int(keySize)),
		Value:     C.GoBytes(value, C.int(valueSize)),
		LastIndex: uint64(index),
	}
}

// with adds the pairs of a later page. A nil page makes the earlier ones void.
func (r Result) with(page Result) Result {
	if r == nil || page == nil {
		return page
	}
	r["pairs"] = append(r.Pairs(), page.Pairs()...)
	return r
}

// Uint returns an integer field.
func (r Result) Uint(name string) uint64 {
	value, _ := r[name].(uint64)
	return value
}

// Bool returns a boolean field.
func (r Result) Bool(name string) bool {
	value, _ := r[name].(bool)
	return value
}

// Text returns a field of bytes as a string.
func (r Result) Text(name string) string {
	value, _ := r[name].([]byte)
	return string(value)
}

// Map returns a field that is a map.
func (r Result) Map(name string) Result {
	value, _ := r[name].(Result)
	return value
}

// Maps returns a field that is an array of maps.
func (r Result) Maps(name string) []Result {
	items, _ := r[name].([]any)
	maps := make([]Result, len(items))
	for i, item := range items {
		maps[i], _ = item.(Result)
	}
	return maps
}

// Pair returns the fields key, value and index.
func (r Result) Pair() *store.KVPair {
	value, _ := r["value"].([]byte)
	return &store.KVPair{Key: r.Text("key"), Value: value, LastIndex: r.Uint("index")}
}

// Pairs returns the field pairs.
func (r Result) Pairs() []*store.KVPair {
	if pairs, ok := r["pairs"].([]*store.KVPair); ok {
		return pairs
	}
	return []*store.KVPair{}
}
