// Stands for election under the name in its first argument.
package main

import (
	"fmt"
	"log"
	"os"

	"drax/bindings/go/client"

	"github.com/docker/libkv/store"
)

func main() {
	kv := client.New("", 0, nil)
	defer kv.Close()
	office, err := kv.NewLock("worker", &store.LockOptions{Value: []byte(os.Args[1])})
	check(err)
	over, err := office.Lock(nil)
	check(err)
	fmt.Println("elected")
	<-over
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
