package main

import (
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

var saramaActions = map[string]func(){
	"produce":  saramaProduce,
	"consume":  saramaConsume,
	"transact": saramaTransact,
	"rewind":   saramaRewind,
}

func saramaClient(transactionalID string) sarama.Client {
	sarama.Logger = log.Default()
	config := sarama.NewConfig()
	if *library == "sarama-newest" {
		config.Version = sarama.MaxVersion
	}
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewRoundRobinPartitioner
	config.Producer.Transaction.ID = transactionalID
	check(config.Producer.Compression.UnmarshalText([]byte(*codec)))
	config.Consumer.MaxWaitTime = fetchWait
	config.Consumer.Retry.Backoff = backoff
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = backoff
	config.Consumer.Group.Heartbeat.Interval = heartbeat
	config.Consumer.Group.Rebalance.Retry.Backoff = backoff
	if *committed {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	return must(sarama.NewClient([]string{*bootstrap}, config))
}

func saramaMessage(text string) *sarama.ProducerMessage {
	return &sarama.ProducerMessage{Topic: *topic, Key: sarama.StringEncoder(text), Value: sarama.StringEncoder(text)}
}

func saramaProduce() {
	producer := must(sarama.NewSyncProducerFromClient(saramaClient("")))
	var messages []*sarama.ProducerMessage
	for _, line := range inputLines() {
		messages = append(messages, saramaMessage(line))
	}
	check(producer.SendMessages(messages))
	check(producer.Close())
}

func saramaTransact() {
	producer := must(sarama.NewSyncProducerFromClient(saramaClient(*topic)))
	for _, line := range inputLines() {
		var outcome, value string
		var offset int64
		must(fmt.Sscan(line, &outcome, &offset, &value))
		check(producer.BeginTxn())
		_, _, err := producer.SendMessage(saramaMessage(value))
		check(err)
		offsets := map[string][]*sarama.PartitionOffsetMetadata{*topic: {{Offset: offset, LeaderEpoch: -1}}}
		check(producer.AddOffsetsToTxn(offsets, *group))
		if outcome == "commit" {
			check(producer.CommitTxn())
		} else {
			check(producer.AbortTxn())
		}
	}
	check(producer.Close())
}

func saramaRewind() {
	manager := must(sarama.NewOffsetManagerFromClient(*group, saramaClient("")))
	must(manager.ManagePartition(*topic, 0)).ResetOffset(sarama.OffsetOldest, "")
	manager.Commit()
	check(manager.Close())
}

func saramaConsume() {
	client, ctx := saramaClient(""), untilInputCloses()
	if *group == "" {
		partition := must(must(sarama.NewConsumerFromClient(client)).ConsumePartition(*topic, 0, sarama.OffsetOldest))
		go func() {
			for message := range partition.Messages() {
				deliver(0, message.Offset, message.Key, message.Value)
			}
			log.Fatal("the partition consumer stopped")
		}()
		<-ctx.Done()
		return
	}
	member := must(sarama.NewConsumerGroupFromClient(*group, client))
	for ctx.Err() == nil {
		if err := member.Consume(ctx, []string{*topic}, printingHandler{}); err != nil {
			log.Print(err)
			time.Sleep(backoff)
		}
	}
	check(member.Close())
}

type printingHandler struct{}

func (printingHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printingHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printingHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		deliver(int(message.Partition), message.Offset, message.Key, message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}
