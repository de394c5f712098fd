// More connections reach a node than its process has file descriptors for. These tests lower the
// limit of the whole process, so they do not run in parallel.

package drax_test

import (
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	drax "drax/bindings/go"
	"drax/bindings/go/client"
)

const (
	descriptorLimit = 512
	crowdSize       = descriptorLimit + 50
	zeromqPing      = "\x04\x07\x04PING\x00\x00"
)

// The greeting and the handshake of a DEALER socket without authentication.
var zeromqHandshake = "\xff\x00\x00\x00\x00\x00\x00\x00\x00\x7f\x03\x01NULL" +
	string(make([]byte, 48)) + "\x04\x1c\x05READY\x0bSocket-Type\x00\x00\x00\x06DEALER"

// A crowd's sockets have numbers above the limit, so they take nothing from the nodes.
type crowd []int

func newCrowd(t *testing.T) (sockets crowd) {
	var limit syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	set := func(count uint64) {
		wanted := syscall.Rlimit{Cur: count, Max: limit.Max}
		check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &wanted))
	}
	set(limit.Max)
	for len(sockets) < crowdSize {
		low, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK, 0)
		check(t, err)
		high := 2*descriptorLimit + len(sockets)
		check(t, syscall.Dup3(low, high, syscall.O_CLOEXEC))
		syscall.Close(low)
		sockets = append(sockets, high)
	}
	set(descriptorLimit)
	t.Cleanup(func() {
		set(limit.Cur)
		for _, fd := range sockets {
			syscall.Close(fd)
		}
	})
	return sockets
}

// connect returns when the node has closed or refused one of the connections.
func (c crowd) connect(t *testing.T, listener net.Listener, first string) {
	port := listener.Addr().(*net.TCPAddr).Port
	to := syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}
	for _, fd := range c {
		_ = syscall.Connect(fd, &to) // on the loopback interface this completes at once
		send(fd, first)
	}
	eventually(t, "a closed connection", func() bool {
		for _, fd := range c {
			size, _, err := syscall.Recvfrom(fd, make([]byte, 256), 0)
			if err == syscall.ECONNRESET || (err == nil && size == 0) {
				return true
			}
		}
		return false
	})
}

func send(fd int, text string) {
	_, _ = syscall.SendmsgN(fd, []byte(text), nil, nil, syscall.MSG_NOSIGNAL)
}

func (c crowd) keepBusy(t *testing.T) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() {
		close(stop)
		<-stopped
	})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
				for _, fd := range c {
					send(fd, zeromqPing)
				}
			}
		}
	}()
}

func overTCP(t *testing.T, peer string) drax.Config {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	return drax.Config{Listener: listener, Peer: peer}
}

// programHasRoom checks that the program can still open 32 files.
func programHasRoom(t *testing.T) {
	for i := 0; i < 32; i++ {
		file, err := os.Open(os.DevNull)
		check(t, err)
		defer file.Close()
	}
}

// Writes need both nodes, and the second one joins while the crowd is there.
func TestCrowdOfIdleConnections(t *testing.T) {
	firstBytes := map[string]string{
		"silent": "", "clients": zeromqHandshake, "peers": "R" + zeromqHandshake,
	}
	for name, first := range firstBytes {
		t.Run(name, func(t *testing.T) {
			sockets, config := newCrowd(t), overTCP(t, "")
			a := start(t, config)
			sockets.connect(t, config.Listener, first)
			programHasRoom(t)
			b := start(t, overTCP(t, a.Addr()))
			check(t, b.WaitVoters(patient(t), 2))
			remote := client.New(a.Addr(), patience, nil)
			defer remote.Close()
			for i := 0; i < 100; i++ { // enough for a flush, and each value needs a file
				check(t, remote.Put(fmt.Sprint(i), make([]byte, 200000), nil))
			}
		})
	}
}

func TestCrowdOfBusyClientsLeavesRoomForPeers(t *testing.T) {
	sockets, config := newCrowd(t), overTCP(t, "")
	a := start(t, config)
	network := overTCP(t, a.Addr())
	dialed := make(chan net.Conn, crowdSize)
	network.Dialer = func(addr string, timeout time.Duration) (net.Conn, error) {
		conn, err := net.DialTimeout("tcp", addr, timeout)
		if err == nil && len(dialed) < cap(dialed)/2 {
			dialed <- conn
		}
		return conn, err
	}
	b := start(t, network)
	check(t, b.WaitVoters(patient(t), 2))
	sockets.connect(t, config.Listener, zeromqHandshake)
	sockets.keepBusy(t)
	programHasRoom(t)
	for count := len(dialed); count > 0; count-- {
		(<-dialed).Close()
	}
	check(t, b.KVStore().Put("key", nil, nil))
}

// failingListener fails once with each error.
type failingListener struct {
	net.Listener
	errors []syscall.Errno
}

func (l *failingListener) Accept() (net.Conn, error) {
	if len(l.errors) == 0 {
		return l.Listener.Accept()
	}
	err := &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", l.errors[0])}
	l.errors = l.errors[1:]
	return nil, err
}

func TestCrowdedKernelDoesNotEndTheListener(t *testing.T) {
	config := overTCP(t, "")
	config.Listener = &failingListener{
		config.Listener,
		[]syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM},
	}
	remote := client.New(start(t, config).Addr(), patience, nil)
	defer remote.Close()
	check(t, remote.Put("key", nil, nil))
}
