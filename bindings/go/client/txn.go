// Transactions, built in the form that the protocol's method txn takes.

package client

import (
	"context"
	"strconv"

	"drax/bindings/go/internal/libdrax"

	"github.com/docker/libkv/store"
)

// Txn runs Then if all comparisons in If hold, and otherwise Else. All its writes have one
// revision. If an operation fails, nothing is written, and its error is the transaction's.
type Txn struct {
	If         []Compare
	Then, Else []Op
}

// Relation is how a comparison relates a property of a key to its operand.
type Relation string

// The relations. Values are ordered bytewise.
const (
	Equal    Relation = "="
	NotEqual Relation = "!="
	Less     Relation = "<"
	Greater  Relation = ">"
)

// Compare is a condition of a transaction.
type Compare struct{ params []any }

func compare(key, target string, relation Relation, operand any) Compare {
	return Compare{[]any{key, target, string(relation), operand}}
}

// CompareValue compares the key's value. For a missing key, only NotEqual holds.
func CompareValue(key string, relation Relation, value []byte) Compare {
	return compare(key, "value", relation, value)
}

// CompareIndex compares the key's LastIndex, which is 0 for a missing key.
func CompareIndex(key string, relation Relation, index uint64) Compare {
	return compare(key, "index", relation, index)
}

// CompareVersion compares the number of writes since the key was created, or 0 for a missing key.
func CompareVersion(key string, relation Relation, version uint64) Compare {
	return compare(key, "version", relation, version)
}

// CompareCreated compares the revision that created the key, or 0 for a missing key.
func CompareCreated(key string, relation Relation, revision uint64) Compare {
	return compare(key, "created", relation, revision)
}

// CompareLease compares the id of the key's lease, or 0 if it has none.
func CompareLease(key string, relation Relation, id uint64) Compare {
	return compare(key, "lease", relation, id)
}

// CompareExists holds if the key's existence is as given.
func CompareExists(key string, exists bool) Compare {
	return compare(key, "exists", Equal, exists)
}

// Op is an operation of a transaction. It sees the effects of the operations before it.
type Op struct {
	call []any // the method and its parameters
	err  error
}

func operation(method string, options []Option, params ...any) Op {
	combined, err := combine(options)
	if fields := combined.Fields(); len(fields) > 0 {
		params = append(params, fields)
	}
	return Op{[]any{method, params}, err}
}

// OpGet reads a key. If the key is missing, the transaction fails with store.ErrKeyNotFound. To
// read a key that may be missing, use OpRange(key, key+"\x00").
func OpGet(key string) Op {
	return operation("get", nil, key)
}

// OpRange reads up to 1 MiB of a range, with the options KeysOnly, Limit and Reverse.
func OpRange(start, end string, options ...Option) Op {
	return operation("range", options, start, end)
}

// OpPut writes a key, with the options WithTTL and WithLease.
func OpPut(key string, value []byte, options ...Option) Op {
	return operation("put", options, key, value)
}

// OpAdd is Client.Add as an operation. It needs cluster version 6.
func OpAdd(key string, n int64, options ...Option) Op {
	return operation("add", options, key, strconv.FormatInt(n, 10))
}

// OpDelete deletes a key, or fails with store.ErrKeyNotFound.
func OpDelete(key string) Op {
	return operation("delete", nil, key)
}

// OpDeleteTree deletes all keys under a directory, or fails with store.ErrKeyNotFound. As in
// DeleteTree, "" and "/" are refused.
func OpDeleteTree(directory string) Op {
	return operation("delete_tree", nil, directory)
}

// OpDeleteRange deletes the keys of a range, which may have none. Two empty ends are refused.
func OpDeleteRange(start, end string) Op {
	return operation("delete_range", nil, start, end)
}

// TxnResult is the outcome of a transaction.
type TxnResult struct {
	Succeeded bool       // the comparisons held, so Then ran
	Revision  uint64     // the store's revision after the transaction
	Results   []OpResult // one for each operation that ran
}

// OpResult is the outcome of one operation.
type OpResult struct {
	Pairs   []*store.KVPair // of OpGet and OpRange
	More    bool            // OpRange has left out keys
	Deleted uint64          // of OpDeleteTree and OpDeleteRange
	Sum     int64           // of OpAdd
}

// Txn runs a transaction.
func (c *Client) Txn(ctx context.Context, txn Txn) (*TxnResult, error) {
	params, err := txn.params()
	if err != nil {
		return nil, err
	}
	result, err := c.write(ctx, "txn", nil, params...)
	if err != nil {
		return nil, err
	}
	outcome := &TxnResult{Succeeded: result.Bool("succeeded"), Revision: result.Uint("revision")}
	for _, each := range result.Maps("results") {
		outcome.Results = append(outcome.Results, opResultOf(each))
	}
	return outcome, nil
}

func (t Txn) params() ([]any, error) {
	var compares []any
	for _, compare := range t.If {
		compares = append(compares, compare.params)
	}
	params := []any{compares}
	for _, branch := range [][]Op{t.Then, t.Else} {
		var calls []any
		for _, op := range branch {
			if op.err != nil {
				return nil, op.err
			}
			calls = append(calls, op.call)
		}
		params = append(params, calls)
	}
	return params, nil
}

func opResultOf(result libdrax.Result) OpResult {
	op := OpResult{Pairs: result.Pairs(), More: result.Bool("more"), Deleted: result.Uint("deleted")}
	if result.Text("key") != "" {
		op.Pairs = append(op.Pairs, result.Pair())
	} else { // only an add has a value without a key
		op.Sum, _ = strconv.ParseInt(result.Text("value"), 10, 64)
	}
	return op
}
