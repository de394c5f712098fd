package tunnel

import (
	"fmt"
	"testing"
	"time"
)

func TestOnlyIdleTunnelsAreClosed(t *testing.T) {
	set := NewSet(nil, time.Second, func(string, error) {})
	defer set.Close()
	route := func(number int) string {
		path, err := set.Route(fmt.Sprintf("10.0.0.%d:2380", number), "")
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	for number := 0; number < 2*tunnelsKept; number++ {
		route(number)
	}
	busy, recent := route(0), route(1)
	set.mutex.Lock()
	for _, each := range set.listeners {
		each.used = each.used.Add(-2 * idleTime)
		if each.Addr().String() == busy {
			each.open++
		}
	}
	set.mutex.Unlock()
	route(1)
	route(2 * tunnelsKept)
	if len(set.listeners) != tunnelsKept {
		t.Errorf("%d tunnels are left", len(set.listeners))
	}
	if route(0) != busy || route(1) != recent {
		t.Error("a tunnel that is in use was closed")
	}
}
