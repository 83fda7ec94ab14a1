// The driver runs Sarama or kafka-go as an application would: driver FLAGS ACTION.
//
//	produce   writes each line of standard input as the key and value of a record
//	consume   prints each record as [partition, offset, key, value], until standard input is closed
//	transact  (Sarama) is like produce, but each line is a transaction: "commit|abort GROUP_OFFSET VALUE"
//	rewind    (Sarama) resets the group's offset in partition 0 to sarama.OffsetOldest
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"
)

const (
	fetchWait = 250 * time.Millisecond
	heartbeat = 200 * time.Millisecond
	backoff   = 100 * time.Millisecond
)

var (
	library   = flag.String("client", "", "kafka-go, sarama-default or sarama-newest")
	bootstrap = flag.String("bootstrap", "", "a broker's address")
	topic     = flag.String("topic", "", "the topic")
	group     = flag.String("group", "", "the group; without one, consume reads partition 0")
	codec     = flag.String("codec", "none", "the producer's compression")
	committed = flag.Bool("committed", false, "use the isolation level read_committed")
)

func main() {
	flag.Parse()
	actions := map[string]map[string]func(){
		"kafka-go":       kafkaGoActions,
		"sarama-default": saramaActions,
		"sarama-newest":  saramaActions,
	}
	action := actions[*library][flag.Arg(0)]
	if action == nil || *bootstrap == "" {
		log.Fatal("usage: driver -client=NAME -bootstrap=ADDRESS -topic=TOPIC ACTION")
	}
	action()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func inputLines() []string {
	return strings.Split(strings.TrimSpace(string(must(io.ReadAll(os.Stdin)))), "\n")
}

func untilInputCloses() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		must(io.Copy(io.Discard, os.Stdin))
		cancel()
	}()
	return ctx
}

func deliver(partition int, offset int64, key, value []byte) {
	fmt.Printf("%s\n", must(json.Marshal([]any{partition, offset, string(key), string(value)})))
}
