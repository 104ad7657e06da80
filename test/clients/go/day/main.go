// Command day plays one part of bench/day against a broker, over TLS and SCRAM:
//
//	day ADDRESS PART SECONDS PARTITIONS RATE
//
// A part prints "ready", waits for SIGUSR1, works at a fixed rate, and prints its figures as JSON.
package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const appTopics = 100

var (
	ctx     = context.Background()
	run     = strconv.FormatInt(time.Now().UnixMilli(), 36)
	login   = scram.Auth{User: "app", Pass: "a-test-password"}
	length  time.Duration
	begun   atomic.Int64
	failed  atomic.Int64
	lock    sync.Mutex
	samples []float64
	workers sync.WaitGroup
)

var parts = map[string]func(){
	"user":         createUser,
	"setup":        setup,
	"archive":      archive,
	"bystander":    bystander,
	"quiet":        func() { ready(); time.Sleep(length) },
	"fleet":        fleet,
	"transactions": transactions,
	"logins":       func() { logins(500) },
	"many-logins":  func() { logins(3000) },
	"topics":       topics,
	"monitor":      monitor,
	"replay":       replay,
	"bulk":         func() { bulk("bulk", 40_000, 1000, kgo.NoCompression()) },
	"bulk-zstd":    func() { bulk("bulk", 60_000, 200, kgo.ZstdCompression()) },
	"compaction":   func() { bulk("table", 30_000, 200, kgo.Lz4Compression()) },
}

func main() {
	seconds, _ := strconv.Atoi(os.Args[3])
	length = time.Duration(seconds) * time.Second
	time.AfterFunc(length+240*time.Second, func() { log.Fatal("timed out") })
	parts[os.Args[2]]()
	workers.Wait()
	lock.Lock()
	slices.Sort(samples)
	figures := map[string]float64{"count": float64(len(samples)), "failed": float64(failed.Load())}
	for name, rank := range map[string]float64{"p50": .5, "p99": .99, "max": 1} {
		if len(samples) > 0 {
			figures[name] = samples[int(rank*float64(len(samples)-1))]
		}
	}
	json.NewEncoder(os.Stdout).Encode(figures)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func client(more ...kgo.Opt) *kgo.Client {
	options := []kgo.Opt{
		kgo.SeedBrokers(os.Args[1]),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.DialTLSConfig(&tls.Config{}),
		kgo.SASL(login.AsSha256Mechanism()),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
	}
	return must(kgo.NewClient(append(options, more...)...))
}

func ready() {
	start := make(chan os.Signal, 1)
	signal.Notify(start, syscall.SIGUSR1)
	fmt.Println("ready")
	<-start
	begun.Store(time.Now().UnixNano())
}

// note counts from the time at which the work was due, so that a stall is not hidden by the sender's waiting.
func note(due time.Time, err error) {
	if err != nil {
		failed.Add(1)
	} else if at := begun.Load(); at != 0 && due.UnixNano() >= at {
		lock.Lock()
		samples = append(samples, time.Since(due).Seconds()*1000)
		lock.Unlock()
	}
}

// every gives up on what it has not begun by the end, so compare a part's count too.
func every(step time.Duration, work func(due time.Time)) {
	workers.Go(func() {
		end := time.Now().Add(length)
		for due := time.Now().Add(rand.N(step)); due.Before(end) && time.Now().Before(end); due = due.Add(step) {
			time.Sleep(time.Until(due))
			work(due)
		}
	})
}

var text = func() (all []byte) {
	for len(all) < 4<<20 {
		all = fmt.Appendf(all, `{"order":%d,"customer":"%x","state":"paid"}`, rand.N(1000000), rand.Uint64())
	}
	return
}()

func record(topic string, size int) *kgo.Record {
	at := rand.N(len(text) - size)
	return &kgo.Record{Topic: topic, Key: strconv.AppendInt(nil, rand.Int64N(200_000), 10), Value: text[at : at+size]}
}

func send(producer *kgo.Client, topic string, due time.Time) {
	stamped := record(topic, 500)
	stamped.Value = append(binary.BigEndian.AppendUint64(nil, uint64(due.UnixNano())), stamped.Value...)
	producer.Produce(ctx, stamped, func(_ *kgo.Record, err error) {
		if err != nil {
			failed.Add(1)
		}
	})
}

// pipeline returns a producer once a group has received one of its records. The group notes the time from end to end.
func pipeline(topic string) *kgo.Client {
	consumer, producer := client(kgo.ConsumerGroup(topic+run), kgo.ConsumeTopics(topic)), client()
	var received atomic.Int64
	go func() {
		for {
			consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				received.Add(1)
				note(time.Unix(0, int64(binary.BigEndian.Uint64(r.Value))), nil)
			})
		}
	}()
	for received.Load() < 8 {
		send(producer, topic, time.Now())
		time.Sleep(200 * time.Millisecond)
	}
	return producer
}

func create(admin *kadm.Client, partitions int32, configs map[string]string, names ...string) {
	pointers := map[string]*string{}
	for key, value := range configs {
		pointers[key] = &value
	}
	must(0, must(admin.CreateTopics(ctx, partitions, -1, pointers, names...)).Error())
	for {
		if ends, err := admin.ListEndOffsets(ctx, names...); err == nil && ends.Error() == nil && len(ends) == len(names) {
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func numbered(prefix string, count int) (names []string) {
	for i := range count {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return
}
