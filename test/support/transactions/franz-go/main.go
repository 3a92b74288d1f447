// franz-go's driver. driver.ts describes the commands.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const partitions = 3

var producers = map[string]*kgo.Client{}

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if result, err := run(strings.Fields(input.Text())); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok", result)
		}
	}
}

func run(words []string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	producer := producers[words[1]]
	switch words[0] {
	case "init":
		producer = newClient(kgo.TransactionalID(words[2]), kgo.TransactionTimeout(5*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		producers[words[1]] = producer
		_, _, err := producer.ProducerID(ctx)
		return "", err
	case "begin":
		return "", producer.BeginTransaction()
	case "send":
		var records []*kgo.Record
		for partition := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: words[2], Partition: partition, Value: []byte(words[3])})
		}
		return "", producer.ProduceSync(ctx, records...).FirstErr()
	case "offset":
		return "", sendOffset(ctx, producer, words[2], words[3], must(strconv.ParseInt(words[4], 10, 64)))
	case "commit":
		return "", producer.EndTransaction(ctx, kgo.TryCommit)
	case "abort":
		return "", producer.EndTransaction(ctx, kgo.TryAbort)
	case "close":
		producer.Close()
		return "", nil
	case "committed":
		return committed(ctx, words[1], words[2])
	case "read":
		return read(ctx, words[1], must(strconv.Atoi(words[2]))), nil
	}
	return "", fmt.Errorf("unknown command %s", words[0])
}

// franz-go has a call for this only for members of the group. Its routing and retries also apply to plain requests.
func sendOffset(ctx context.Context, producer *kgo.Client, group, topic string, offset int64) error {
	id, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	name := producer.OptValue(kgo.TransactionalID).(string)
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: group}
	if err := kerr.ErrorForCode(must(add.RequestWith(ctx, producer)).ErrorCode); err != nil {
		return err
	}
	commit := kmsg.TxnOffsetCommitRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: group, Generation: -1}
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
	}
	return kerr.ErrorForCode(must(commit.RequestWith(ctx, producer)).Topics[0].Partitions[0].ErrorCode)
}

func committed(ctx context.Context, group, topic string) (string, error) {
	client := newClient()
	defer client.Close()
	request := kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	found := must(request.RequestWith(ctx, client)).Topics[0].Partitions[0]
	return fmt.Sprint(found.Offset), kerr.ErrorForCode(found.ErrorCode)
}

func read(ctx context.Context, topic string, count int) string {
	client := newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	var records []string
	for len(records) < count && ctx.Err() == nil {
		for _, record := range client.PollFetches(ctx).Records() {
			records = append(records, fmt.Sprintf("%d:%s", record.Partition, record.Value))
		}
	}
	return strings.Join(records, " ")
}

func newClient(options ...kgo.Opt) *kgo.Client {
	seeds := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	// The relay may close a connection at its first request, which franz-go would take for a missing SASL login.
	return must(kgo.NewClient(append(options, seeds, kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(100*time.Millisecond))...))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
