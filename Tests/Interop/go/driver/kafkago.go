package main

import (
	"context"
	"log"
	"time"

	"github.com/segmentio/kafka-go"
)

var kafkaGoActions = map[string]func(){"produce": kafkaGoProduce, "consume": kafkaGoConsume}

func kafkaGoProduce() {
	writer := kafka.Writer{
		Addr:         kafka.TCP(*bootstrap),
		Topic:        *topic,
		RequiredAcks: kafka.RequireAll,
		BatchTimeout: 10 * time.Millisecond,
	}
	check(writer.Compression.UnmarshalText([]byte(*codec)))
	var messages []kafka.Message
	for _, line := range inputLines() {
		messages = append(messages, kafka.Message{Key: []byte(line), Value: []byte(line)})
	}
	check(writer.WriteMessages(context.Background(), messages...))
	check(writer.Close())
}

func kafkaGoConsume() {
	config := kafka.ReaderConfig{
		Brokers: []string{*bootstrap},
		Topic:   *topic,
		GroupID: *group,
		// MaxWait is also the socket's deadline, so it needs a margin for a busy machine.
		MaxWait:           2 * fetchWait,
		HeartbeatInterval: heartbeat,
		JoinGroupBackoff:  backoff,
		// After a broker restart, kafka-go may join as a new member. The group then waits for the old one.
		SessionTimeout: 6 * time.Second,
		ErrorLogger:    log.Default(),
	}
	if *committed {
		config.IsolationLevel = kafka.ReadCommitted
	}
	reader := kafka.NewReader(config)
	for ctx := untilInputCloses(); ctx.Err() == nil; {
		message, err := reader.FetchMessage(ctx)
		if err == nil {
			deliver(message.Partition, message.Offset, message.Key, message.Value)
			if *group != "" {
				err = reader.CommitMessages(context.Background(), message)
			}
		}
		if err != nil {
			log.Print(err)
		}
	}
	check(reader.Close())
}
