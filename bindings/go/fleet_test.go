// Fleets whose nodes have listeners of their own. tests/bindings/test_fleets.py has whole deploys.

package drax_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	drax "drax/bindings/go"
)

var threeVoters = map[string]string{"voters": "3", "start-wait": "0", "stop-wait": "0"}

func TestClusterFleetWaitsNeitherForOthersNorForAVote(t *testing.T) {
	t.Parallel()
	var network memoryNetwork
	var nodes []*drax.Cluster
	for _, name := range []string{"spare", "a", "b", "c"} {
		config := network.config(name, "a,b,c")
		config.Settings = threeVoters
		nodes = append(nodes, start(t, config))
	}
	for _, each := range nodes {
		check(t, each.WaitVoters(patient(t), 3))
	}
	eventually(t, "a spare", func() bool {
		return strings.HasPrefix(nodes[0].Explain(), "the node is a spare")
	})
}

func TestClusterFleetWaitsForTheDataAndForAReplacement(t *testing.T) {
	t.Parallel()
	var network memoryNetwork
	launch := func(name, startWait string) *drax.Cluster {
		config := network.config(name, "a,b,c")
		config.Settings = map[string]string{"voters": "3", "start-wait": startWait, "stop-wait": "10min"}
		cluster := start(t, config)
		t.Cleanup(cluster.Hurry)
		return cluster
	}
	lonely := network.config("lonely", "lonely,x,y")
	lonely.Home, lonely.Settings = t.TempDir(), map[string]string{"voters": "3", "start-wait": "1s"}
	_, err := drax.Start(patient(t), lonely)
	mentions(t, err, "not ready after 1 s (start-wait)")

	old := []*drax.Cluster{launch("a", "0"), launch("b", "0"), launch("c", "1min")}
	check(t, old[2].KVStore().Put("greeting", []byte("hello"), nil))
	for _, each := range old {
		check(t, each.WaitVoters(patient(t), 3))
	}
	for _, each := range old {
		go each.Shutdown()
	}
	eventually(t, "a stop", func() bool { return strings.Contains(old[0].Explain(), "is stopping") })
	next := launch("d", "1min") // through the listener of a stopping node
	_, err = next.KVStore().Get("greeting")
	check(t, err)
}

func wildcardListener(t *testing.T) (listener net.Listener, port int) {
	listener, err := net.Listen("tcp4", ":0")
	check(t, err)
	return listener, listener.Addr().(*net.TCPAddr).Port
}

func TestClusterFleetFindsTheAddressOfAWildcardListener(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"", "0.0.0.0", "localhost"} {
		listener, port := wildcardListener(t)
		config := drax.Config{Listener: listener, Settings: threeVoters}
		config.Addr, config.Peer = fmt.Sprintf("%s:%d", host, port), fmt.Sprint("localhost:", port)
		if got, want := start(t, config).Addr(), fmt.Sprint("127.0.0.1:", port); got != want {
			t.Fatalf("%s gives %s, want %s", config.Addr, got, want)
		}
	}
}

func TestClusterFleetWithAListNeedsAnAddress(t *testing.T) {
	t.Parallel()
	listener, _ := wildcardListener(t)
	_, err := drax.Start(patient(t), drax.Config{
		Listener: listener, Home: t.TempDir(), Peer: "a:1,b:1,c:1", Settings: threeVoters,
	})
	mentions(t, err, "give a specific addr")
}

func TestClusterFleetWaitsForItsNameUntilTheContextEnds(t *testing.T) {
	t.Parallel()
	listener, _ := wildcardListener(t)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	const malformed = "no..name:2380" // no name server is asked for it
	_, err := drax.Start(ctx, drax.Config{
		Listener: listener, Home: t.TempDir(), Peer: malformed, Settings: threeVoters,
	})
	fails(t, err, context.DeadlineExceeded)
	mentions(t, err, "on the route to "+malformed)
	_, err = listener.Accept()
	fails(t, err, net.ErrClosed)
}
