// Usage: librdkafka_peer bench-produce|bench-consume SERVERS TOPIC COUNT BYTES
// If RECORD_FILE is set, that file holds the value of every record.
#include <librdkafka/rdkafka.h>
#include <stdlib.h>
#include <string.h>

enum { PARTITIONS = 6, BATCH = 1000 };

static void set(rd_kafka_conf_t *conf, const char *name, const char *value) {
    char error[256];
    if (rd_kafka_conf_set(conf, name, value, error, sizeof error)) abort();
}

static void failed(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) { abort(); }

static int produce(rd_kafka_conf_t *conf, const char *name, long count, long size) {
    set(conf, "enable.idempotence", "true");
    set(conf, "delivery.report.only.error", "true");
    set(conf, "queue.buffering.max.kbytes", "32768");
    rd_kafka_conf_set_dr_msg_cb(conf, failed);
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, NULL, 0);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    char *value = malloc(size);
    FILE *file = getenv("RECORD_FILE") ? fopen(getenv("RECORD_FILE"), "rb") : NULL;
    if (file && fread(value, size, 1, file) != 1) return 1;
    for (long number = 0; number < count; number++) {
        if (!file) memset(value, number, size);
        while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, size, NULL, 0, NULL))
            rd_kafka_poll(client, 1);
    }
    while (rd_kafka_outq_len(client)) rd_kafka_poll(client, 1);
    return 0;
}

static int consume(rd_kafka_conf_t *conf, const char *name, long bytes) {
    // The Swift library always checks. With the default limits, a full queue pauses fetching for a second.
    set(conf, "check.crcs", "true");
    set(conf, "queued.min.messages", "10000000");
    set(conf, "queued.max.messages.kbytes", "1048576");
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_CONSUMER, conf, NULL, 0);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
    for (int partition = 0; partition < PARTITIONS; partition++) rd_kafka_consume_start_queue(topic, partition, 0, queue);
    while (bytes > 0) {
        rd_kafka_message_t *messages[BATCH];
        for (ssize_t index = 0, count = rd_kafka_consume_batch_queue(queue, 10, messages, BATCH); index < count; index++) {
            if (messages[index]->err) return 1;
            bytes -= messages[index]->len;
            rd_kafka_message_destroy(messages[index]);
        }
    }
    return 0;
}

int main(int count, char **words) {
    if (count != 6) return 64;
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", words[2]);
    long records = atol(words[4]), size = atol(words[5]);
    _Exit(strcmp(words[1], "bench-produce") ? consume(conf, words[3], records * size) : produce(conf, words[3], records, size));
}
