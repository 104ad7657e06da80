// The franz-go load client; ../../cluster/history.ts has its contract.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"milena/clients/expect"
)

func main() {
	topic := os.Args[2]
	partitions, err := strconv.Atoi(os.Args[3])
	expect.NoError(err)
	go consume(topic)
	produce(topic, partitions)
}

func newClient(own ...kgo.Opt) *kgo.Client {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.RequestTimeoutOverhead(2 * time.Second),
		kgo.DialTimeout(2 * time.Second),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
	}
	if len(os.Args) > 4 {
		authority, err := os.ReadFile(os.Args[4])
		expect.NoError(err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(authority)
		login := scram.Auth{User: os.Args[5], Pass: os.Args[6]}
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(login.AsSha256Mechanism()))
	}
	client, err := kgo.NewClient(append(options, own...)...)
	expect.NoError(err)
	return client
}

func produce(topic string, partitions int) {
	client := newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(2*time.Second))
	for number := 1; ; number++ {
		record := &kgo.Record{Topic: topic, Partition: int32(number % partitions), Value: []byte(strconv.Itoa(number))}
		client.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			if err != nil {
				fmt.Println("error:", err)
			} else {
				fmt.Printf("ack %d %d %s\n", record.Partition, record.Offset, record.Value)
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
}

func consume(topic string) {
	client := newClient(
		kgo.ConsumerGroup(topic),
		kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.SessionTimeout(10*time.Second),
		kgo.RebalanceTimeout(10*time.Second),
		kgo.HeartbeatInterval(time.Second),
	)
	for ; ; time.Sleep(300 * time.Millisecond) {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("error:", err) })
		next := map[int32]int64{}
		for _, record := range fetches.Records() {
			fmt.Printf("read %d %d %s\n", record.Partition, record.Offset, record.Value)
			next[record.Partition] = record.Offset + 1
		}
		if err := client.CommitRecords(context.Background(), fetches.Records()...); err != nil {
			fmt.Println("error:", err)
		} else {
			for partition, offset := range next {
				fmt.Printf("commit %d %d\n", partition, offset)
			}
		}
		client.AllowRebalance()
	}
}
