// Load for etcd from upstream's Go client, with TLS, random keys and a deadline on every call.
//
//	usage: client HOST:PORT
//
// It connects, prints "ready", and then runs one command for each line of its input, so that no measurement includes a handshake.
// It prints the seconds that each command took. A failed call or a wrong value ends it with status 1.
//
//	put CLIENTS CALLS KEYS    adds CALLS keys to the KEYS that were put before
//	get CLIENTS CALLS KEYS    makes CALLS linearizable reads among those KEYS
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	connections = 16
	valueBytes  = 1024
	deadline    = 30 * time.Second
	// The client shares the cores with the server, so it collects its garbage less often than Go's default of 100.
	gcPercent = 800
)

// Each value is a part of these random bytes.
var noise [1 << 20]byte

// pair returns the key with this number, which has 32 bytes, and its value.
func pair(number uint64) (string, []byte) {
	random := rand.NewPCG(number, 1)
	key := fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64())
	return key, noise[random.Uint64()%uint64(len(noise)-valueBytes):][:valueBytes]
}

type operation func(ctx context.Context, kv clientv3.KV, call, keys uint64) error

func put(ctx context.Context, kv clientv3.KV, call, keys uint64) error {
	key, value := pair(keys + call)
	_, err := kv.Put(ctx, key, string(value))
	return err
}

func get(ctx context.Context, kv clientv3.KV, call, keys uint64) error {
	key, value := pair(rand.Uint64N(keys))
	response, err := kv.Get(ctx, key)
	if err == nil && (len(response.Kvs) != 1 || !bytes.Equal(response.Kvs[0].Value, value)) {
		return fmt.Errorf("key %s does not have the value that was put", key)
	}
	return err
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect accepts any certificate, because the benchmark's servers make their own.
func connect(target string) clientv3.KV {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + target}, TLS: &tls.Config{InsecureSkipVerify: true}})
	check(err)
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	_, err = client.Get(ctx, "ready")
	check(err)
	return client
}

func run(kvs []clientv3.KV, op operation, clients int, calls, keys uint64) time.Duration {
	var group sync.WaitGroup
	var started atomic.Uint64
	began := time.Now()
	for i := range clients {
		group.Go(func() {
			for n := started.Add(1); n <= calls; n = started.Add(1) {
				ctx, cancel := context.WithTimeout(context.Background(), deadline)
				check(op(ctx, kvs[i%len(kvs)], n-1, keys))
				cancel()
			}
		})
	}
	group.Wait()
	return time.Since(began)
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: client HOST:PORT")
	}
	debug.SetGCPercent(gcPercent)
	rand.NewChaCha8([32]byte{}).Read(noise[:])
	kvs := make([]clientv3.KV, connections)
	for i := range kvs {
		kvs[i] = connect(os.Args[1])
	}
	fmt.Println("ready")
	for {
		var name string
		var clients int
		var calls, keys uint64
		_, err := fmt.Scanln(&name, &clients, &calls, &keys)
		if err == io.EOF {
			return
		}
		check(err)
		op, known := map[string]operation{"put": put, "get": get}[name]
		if !known {
			log.Fatalf("unknown command %q", name)
		}
		fmt.Println(run(kvs, op, clients, calls, keys).Seconds())
	}
}
