// Transports and assertions for the tests of embedded clusters.

package drax_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	drax "drax/bindings/go"
)

const patience = time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func mentions(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Fatalf("got %v, want an error with %q", err, words)
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("waited in vain for:", what)
		}
	}
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// start starts a node that ends with the test.
func start(t *testing.T, config drax.Config) *drax.Cluster {
	t.Helper()
	if config.Home == "" {
		config.Home = t.TempDir()
	}
	config.RetryTimeout = patience
	cluster, err := drax.Start(patient(t), config)
	check(t, err)
	t.Cleanup(cluster.Shutdown)
	return cluster
}

// mutualTLS returns a configuration whose certificate is the only one that it trusts.
func mutualTLS(t *testing.T) *tls.Config {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	check(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		NotAfter:     time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	check(t, err)
	certificate, err := x509.ParseCertificate(der)
	check(t, err)
	trusted := x509.NewCertPool()
	trusted.AddCert(certificate)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		RootCAs:      trusted,
		ClientCAs:    trusted,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
}

func tlsDialer(config *tls.Config) drax.DialerFn {
	return func(addr string, timeout time.Duration) (net.Conn, error) {
		return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", addr, config)
	}
}

func overTLS(t *testing.T, config *tls.Config, peer string) drax.Config {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	check(t, err)
	return drax.Config{Listener: listener, Dialer: tlsDialer(config), Peer: peer}
}

// memoryNetwork connects listeners by name, without any socket.
type memoryNetwork struct{ listeners sync.Map }

type memoryListener struct {
	name    string
	conns   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (n *memoryNetwork) listen(name string) net.Listener {
	listener := &memoryListener{name: name, conns: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners.Store(name, listener)
	return listener
}

func (n *memoryNetwork) dial(name string, _ time.Duration) (net.Conn, error) {
	if found, ok := n.listeners.Load(name); ok {
		here, there := net.Pipe()
		select {
		case found.(*memoryListener).conns <- there:
			return here, nil
		case <-found.(*memoryListener).closed:
		}
	}
	return nil, errors.New("nobody listens")
}

func (n *memoryNetwork) config(name, peer string) drax.Config {
	return drax.Config{Listener: n.listen(name), Dialer: n.dial, Peer: peer}
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, errors.New("the listener is closed")
	}
}

func (l *memoryListener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

func (l *memoryListener) Addr() net.Addr {
	return &net.UnixAddr{Name: l.name, Net: "memory"}
}

// logBuffer is an io.Writer that may be read while it is written.
type logBuffer struct {
	mutex sync.Mutex
	text  strings.Builder
}

func (b *logBuffer) Write(data []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.text.Write(data)
}

func (b *logBuffer) await(t *testing.T, words string) {
	t.Helper()
	eventually(t, "a log line with "+words, func() bool {
		b.mutex.Lock()
		defer b.mutex.Unlock()
		return strings.Contains(b.text.String(), words)
	})
}
