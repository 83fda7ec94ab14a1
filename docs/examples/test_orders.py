"""A test that uses the fixture in conftest.py. With needletail on the PATH, run `pytest docs/examples`."""

from confluent_kafka import Consumer, Producer


def test_an_order_is_delivered(broker):
    config = {"bootstrap.servers": broker["kafka"]}
    producer = Producer(config)
    producer.produce("orders", b"one book")
    assert producer.flush(30) == 0

    with Consumer(config | {"group.id": "billing", "auto.offset.reset": "earliest"}) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(30).value() == b"one book"
