// agent direct|dialer: as ../agent.py, on the Go binding.
package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"drax/bindings/go/client"

	"github.com/docker/libkv/store"
)

const patience = 100 * time.Second

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func watch(kv *client.Client, directory, last string) {
	stop := make(chan struct{})
	defer close(stop)
	states := must(kv.WatchTree(directory, stop))
	fmt.Println("watching")
	for pairs := range states {
		line := ""
		for _, pair := range pairs {
			line += fmt.Sprintf("%s=%s ", pair.Key, pair.Value)
		}
		if strings.Contains(line, "="+last+" ") {
			fmt.Println(line)
			return
		}
	}
}

func count(kv *client.Client, key, times string) {
	lock := must(kv.NewLock(key+".lock", &store.LockOptions{TTL: patience}))
	for left := must(strconv.Atoi(times)); left > 0; left-- {
		must(lock.Lock(nil))
		pair := must(kv.Get(key))
		next := strconv.Itoa(must(strconv.Atoi(string(pair.Value))) + 1)
		_, _, err := kv.Fenced(lock).AtomicPut(key, []byte(next), pair, nil)
		check(err)
		check(lock.Unlock())
	}
	fmt.Println("counted")
}

func hold(kv *client.Client, key, seconds string) {
	lock := must(kv.NewLock(key, &store.LockOptions{TTL: must(time.ParseDuration(seconds + "s"))}))
	over := must(lock.Lock(nil))
	fmt.Println("held")
	<-over
	fmt.Println("lost")
	if err := kv.Fenced(lock).Put("late", nil, nil); !errors.Is(err, client.ErrLockLost) {
		panic(fmt.Sprint("a late write gave ", err))
	}
	fmt.Println("fenced")
}

func main() {
	var dialer client.DialerFn
	if os.Args[1] == "dialer" {
		dialer = func(addr string, timeout time.Duration) (net.Conn, error) {
			return net.DialTimeout("tcp", addr, timeout)
		}
	}
	kv := client.New("", patience, dialer)
	defer kv.Close()
	jobs := map[string]func(*client.Client, string, string){
		"watch": watch, "count": count, "hold": hold,
	}
	for {
		var job, key, word string
		if _, err := fmt.Scanln(&job, &key, &word); err != nil {
			return
		}
		jobs[job](kv, key, word)
	}
}
