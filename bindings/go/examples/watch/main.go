// Prints the keys under config/, now and after every change.
package main

import (
	"fmt"
	"log"

	"drax/bindings/go/client"
)

func main() {
	kv := client.New("", 0, nil)
	defer kv.Close()
	states, err := kv.WatchTree("config", nil)
	check(err)
	for pairs := range states {
		for _, pair := range pairs {
			fmt.Printf("%s %s\n", pair.Key, pair.Value)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
