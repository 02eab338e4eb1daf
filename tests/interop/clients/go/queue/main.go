// queue is a worker of a share group, with franz-go. See clients/test_share_consumers.py for its arguments.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	left, err := strconv.Atoi(os.Args[4])
	must(err)
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ShareGroup(os.Args[2]),
		kgo.ConsumeTopics(os.Args[3]),
		kgo.ShareMaxRecords(7),
		kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.DisableClientMetrics(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { must(results.Error()) }),
	}
	if os.Args[6] == "record_limit" {
		options = append(options, kgo.ShareMaxRecordsStrict())
	}
	client, err := kgo.NewClient(options...)
	must(err)
	defer client.Close()
	ctx := context.Background()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		must(fetches.Err())
		for _, record := range fetches.Records() {
			value, count := string(record.Value), record.DeliveryCount()
			switch {
			case value == "reject":
				record.Ack(kgo.AckReject)
			case value == "release" && count == 1:
				record.Ack(kgo.AckRelease)
			default:
				record.Ack(kgo.AckAccept)
			}
			fmt.Println(value, count)
			left--
		}
		must(client.FlushAcks(ctx))
	}
}
