// franz-go's worker. worker.ts describes its arguments and output.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func connectionOptions(path string) []kgo.Opt {
	text, err := os.ReadFile(path)
	check(err)
	config := map[string]string{}
	for line := range strings.SplitSeq(string(text), "\n") {
		key, value, _ := strings.Cut(line, "=")
		config[key] = value
	}
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(config["bootstrap.servers"], ",")...)}
	if user, found := config["sasl.username"]; found {
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: config["sasl.password"]}.AsMechanism()))
	}
	return options
}

func verdict(record *kgo.Record) kgo.AckStatus {
	switch kind, _, _ := strings.Cut(string(record.Value), "-"); {
	case kind == "bad":
		return kgo.AckReject
	case kind == "poison", kind == "flaky" && record.DeliveryCount() == 1:
		return kgo.AckRelease
	default:
		return kgo.AckAccept
	}
}

func main() {
	var refused atomic.Bool
	onAcknowledged := kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if !results.Ok() {
			refused.Store(true)
		}
	})
	name := os.Args[2]
	client, err := kgo.NewClient(append(connectionOptions(os.Args[1]), kgo.ShareGroup(name), kgo.ConsumeTopics(name), onAcknowledged)...)
	check(err)
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("error", err) })
		for _, record := range fetches.Records() {
			fmt.Println("delivered", string(record.Value), record.DeliveryCount())
			record.Ack(verdict(record))
		}
		check(client.FlushAcks(context.Background()))
		if refused.Swap(false) {
			continue
		}
		for _, record := range fetches.Records() {
			if verdict(record) == kgo.AckAccept {
				fmt.Println("confirmed", string(record.Value), record.DeliveryCount())
			}
		}
	}
}
