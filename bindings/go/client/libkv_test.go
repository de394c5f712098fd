// libkv's own suite, on the cluster in DRAX_TEST_ENDPOINTS, else on a node in this process.

package client_test

import (
	"context"
	"os"
	"testing"
	"time"

	"drax/bindings/go/client"
	"drax/bindings/go/node"

	"github.com/docker/libkv/testutils"
)

const patience = time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// clients gives a function that makes clients of one store, which end with the test.
func clients(t *testing.T) func() *client.Client {
	endpoints := os.Getenv("DRAX_TEST_ENDPOINTS")
	connect := func() *client.Client { return client.New(endpoints, patience, nil) }
	if endpoints == "" {
		embedded, err := node.Start(map[string]string{"home": t.TempDir()})
		check(t, err)
		t.Cleanup(embedded.Stop)
		check(t, embedded.WaitVoters(context.Background(), 1))
		check(t, embedded.Err())
		connect = func() *client.Client { return embedded.KVStore(patience) }
	}
	return func() *client.Client {
		kv := connect()
		t.Cleanup(kv.Close)
		return kv
	}
}

func TestLibkvUntimed(t *testing.T) {
	kv := clients(t)()
	testutils.RunTestCommon(t, kv)
	testutils.RunTestAtomic(t, kv)
	testutils.RunCleanup(t, kv)
}

// These give the store as little as half a second, by the clock.
func TestLibkvTimed(t *testing.T) {
	connect := clients(t)
	kv := connect()
	testutils.RunTestWatch(t, kv)
	testutils.RunTestLock(t, kv)
	testutils.RunTestTTL(t, kv, connect())
	testutils.RunTestLockTTL(t, kv, connect())
	testutils.RunCleanup(t, kv)
}
