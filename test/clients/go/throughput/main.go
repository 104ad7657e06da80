// franz-go with its default settings, unless MAX_BATCH_BYTES is set.
// bench/compare/clients.ts has the program's contract.
package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const recordSize = 1024

var count atomic.Int64

func main() {
	action, topic, group := os.Args[1], os.Args[3], os.Args[4]
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(os.Args[2], ",")...)}
	if len(os.Args) > 5 {
		authority, err := os.ReadFile(os.Args[5])
		check(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(authority)
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
	}
	if text := os.Getenv("MAX_BATCH_BYTES"); text != "" {
		size, err := strconv.ParseInt(text, 10, 32)
		check(err)
		options = append(options, kgo.ProducerBatchMaxBytes(int32(size)))
	}
	if action == "produce" {
		go produce(append(options, kgo.DefaultProduceTopic(topic)))
	} else {
		go consume(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic)))
	}
	startedAt := time.Now()
	for range time.Tick(20 * time.Millisecond) {
		fmt.Println("progress", time.Since(startedAt).Milliseconds(), count.Load())
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func produce(options []kgo.Opt) {
	client, err := kgo.NewClient(options...)
	check(err)
	// Larger than a batch, so that no batch holds a value twice and compresses.
	values := make([]byte, 4096*recordSize)
	rand.Read(values)
	onAcknowledged := func(_ *kgo.Record, err error) {
		check(err)
		count.Add(1)
	}
	for position := 0; ; position = (position + recordSize) % len(values) {
		client.Produce(context.Background(), kgo.SliceRecord(values[position:position+recordSize]), onAcknowledged)
	}
}

func consume(options []kgo.Opt) {
	client, err := kgo.NewClient(options...)
	check(err)
	for {
		fetches := client.PollFetches(context.Background())
		check(fetches.Err())
		count.Add(int64(fetches.NumRecords()))
	}
}
