"""Copies a topic exactly once with librdkafka. After any error it goes on with a new producer of the same id.

Arguments: BOOTSTRAP INPUT OUTPUT GROUP TRANSACTIONAL_ID TIMEOUT_SECONDS. SIGUSR1 prints the stack.
"""

import faulthandler
import signal
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer

bootstrap, source, target, group, transactional_id, timeout = sys.argv[1:]
timeout = float(timeout)
common = {"bootstrap.servers": bootstrap}
group_settings = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
producer_settings = {
    "transactional.id": transactional_id,
    # Without this, send_offsets_to_transaction can hang after a failover; client-bugs.ts shows it on Kafka.
    "connections.max.idle.ms": 30_000,
    "debug": "broker,metadata,protocol,eos",
}
faulthandler.register(signal.SIGUSR1)

consumer = Consumer(common | group_settings | {"debug": "topic,metadata,cgrp,consumer"})
consumer.subscribe([source])


def say(line):
    print(f"copier|{time.time():.3f}|{line}", file=sys.stderr)


def rewind():
    """The new producer has ended the last transaction, so the committed offsets tell what has been copied."""
    for position in consumer.committed(consumer.assignment(), timeout):
        if position.error:
            raise KafkaException(position.error)
        if position.offset < 0:
            position.offset = OFFSET_BEGINNING
        consumer.seek(position)


def copy(producer):
    messages = consumer.consume(10_000, 0.1)
    if not messages:
        return
    producer.begin_transaction()
    for message in messages:
        if message.error():
            raise KafkaException(message.error())
        producer.produce(target, group.encode() + b" " + message.value(), partition=message.partition())
    positions = consumer.position(consumer.assignment())
    producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata(), timeout)
    producer.commit_transaction(timeout)
    say(f"committed {len(messages)}")


while True:
    try:
        producer = Producer(common | producer_settings)
        say("has a new producer")
        producer.init_transactions()
        say("has an epoch")
        rewind()
        while True:
            copy(producer)
    except KafkaException as error:
        say(f"error: {error}")
