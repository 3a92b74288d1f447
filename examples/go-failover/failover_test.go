package failover

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestNoOrderIsLostWhenTheLeaderIsKilled(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cluster := startCluster(t)
	cluster.call(t, "POST", "/topics?topic=orders")
	cluster.call(t, "GET", "/faults/healthy")
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Kafka...), kgo.DefaultProduceTopic("orders"))
	check(t, err)
	defer client.Close()
	check(t, client.ProduceSync(ctx, kgo.StringRecord("before")).FirstErr())

	leader := cluster.leaderOf(t, "orders")
	cluster.call(t, "POST", fmt.Sprintf("/faults/nodes/%d/kill", leader))
	check(t, client.ProduceSync(ctx, kgo.StringRecord("after")).FirstErr())
	if cluster.leaderOf(t, "orders") == leader {
		t.Fatalf("node %d still leads", leader)
	}

	cluster.call(t, "POST", fmt.Sprintf("/faults/nodes/%d/start", leader))
	cluster.call(t, "GET", "/faults/healthy")
	client.AddConsumeTopics("orders")
	var values []string
	for len(values) < 2 {
		fetches := client.PollFetches(ctx)
		check(t, fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
	}
	if !slices.Equal(values, []string{"before", "after"}) {
		t.Fatalf("read %q", values)
	}
}
