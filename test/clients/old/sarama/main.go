// The commands of ../suite.ts for Shopify/sarama. go.mod pins one release, and older.mod another.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/Shopify/sarama"
)

var codecs = map[string]sarama.CompressionCodec{
	"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP,
	"snappy": sarama.CompressionSnappy, "lz4": sarama.CompressionLZ4,
}

func main() {
	command, brokers, topic := os.Args[1], os.Args[2:3], os.Args[3]
	count, err := strconv.Atoi(os.Args[4])
	check(err)
	switch command {
	case "produce":
		for _, codec := range os.Args[5:] {
			produce(brokers, topic, count, codec)
		}
	case "read":
		read(brokers, topic, count)
	case "group":
		group(brokers, topic, count)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// The default version of Sarama 1.26 is 0.8.2, with which it refuses to use groups and lz4.
func require(config *sarama.Config, version sarama.KafkaVersion) {
	if !config.Version.IsAtLeast(version) {
		config.Version = version
	}
}

func produce(brokers []string, topic string, count int, codec string) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Producer.Compression = codecs[codec]
	if codec == "lz4" {
		require(config, sarama.V0_10_0_0)
	}
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	messages := make([]*sarama.ProducerMessage, count)
	for index := range messages {
		messages[index] = &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(fmt.Sprint(codec, "-", index))}
	}
	check(producer.SendMessages(messages))
	check(producer.Close())
}

func show(message *sarama.ConsumerMessage) {
	fmt.Printf("read %d %s\n", message.Offset, message.Value)
}

func read(brokers []string, topic string, count int) {
	consumer, err := sarama.NewConsumer(brokers, nil)
	check(err)
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	check(err)
	for range count {
		show(<-partition.Messages())
	}
}

type member struct{ left int }

func (*member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		show(message)
		session.MarkMessage(message, "")
		if m.left--; m.left == 0 {
			break
		}
	}
	return nil
}

func group(brokers []string, topic string, count int) {
	config := sarama.NewConfig()
	require(config, sarama.V0_10_2_0)
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	consumer, err := sarama.NewConsumerGroup(brokers, topic, config)
	check(err)
	check(consumer.Consume(context.Background(), []string{topic}, &member{count}))
	check(consumer.Close())
}
