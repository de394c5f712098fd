// Runs three nodes in one program, writes through the first and reads through the last.
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	drax "drax/bindings/go"
)

func dial(addr string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", addr, timeout)
}

func main() {
	top, err := os.MkdirTemp("", "drax-example-")
	check(err)
	defer os.RemoveAll(top)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	var listeners []net.Listener
	var addrs []string
	for i := 0; i < 3; i++ {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		listeners = append(listeners, listener)
		addrs = append(addrs, listener.Addr().String())
	}

	peers := strings.Join(addrs, ",") // the same full list for every node
	var nodes []*drax.Cluster
	for i, listener := range listeners {
		home := filepath.Join(top, strconv.Itoa(i))
		cluster, err := drax.New(listener, dial, home, addrs[i], peers)
		check(err)
		defer cluster.Shutdown()
		nodes = append(nodes, cluster)
	}
	for _, cluster := range nodes {
		check(cluster.WaitVoters(ctx, 3))
	}

	check(nodes[0].KVStore().Put("greeting", []byte("hello"), nil))
	pair, err := nodes[2].KVStore().Get("greeting")
	check(err)
	fmt.Printf("%s\n", pair.Value)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
