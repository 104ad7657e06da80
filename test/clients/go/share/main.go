// franz-go's share consumers; ../../dms/share-consumers.ts has the program's contract.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"milena/clients/expect"
)

func main() {
	for _, triple := range os.Args[2:] {
		parts := strings.Split(triple, ",")
		go consume(parts[0], parts[1], parts[2])
	}
	select {}
}

func consume(topic, group, clientID string) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]), kgo.ClientID(clientID), kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	expect.NoError(err)
	for {
		fetches := client.PollFetches(context.Background())
		expect.NoError(fetches.Err())
		status := kgo.AckAccept
		for _, record := range fetches.Records() {
			if string(record.Value) == "13" && record.DeliveryCount() == 1 {
				status = kgo.AckRelease
				fmt.Println("release", clientID, 13)
			}
			if status == kgo.AckAccept {
				fmt.Println("accept", clientID, string(record.Value))
			}
			record.Ack(status)
		}
		expect.NoError(client.FlushAcks(context.Background()))
	}
}
