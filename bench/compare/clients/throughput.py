"""librdkafka through confluent-kafka, with its default settings; ../clients.ts has the program's contract."""

import os
import sys
import time

from confluent_kafka import Consumer, Producer

action, bootstrap, topic, group = sys.argv[1:]
count = 0
reported_at = 0.0


def fail(error):
    print(error, file=sys.stderr, flush=True)
    os._exit(1)


def report():
    global reported_at
    now = time.monotonic()
    if now - reported_at >= 0.02:
        reported_at = now
        print(f"progress {now * 1000:.1f} {count}")


def on_delivery(error, _message):
    global count
    if error is not None:
        fail(error)
    count += 1


def produce():
    values = [os.urandom(1024) for _ in range(1024)]
    producer = Producer({"bootstrap.servers": bootstrap, "error_cb": fail, "on_delivery": on_delivery})
    while True:
        try:
            for value in values:
                producer.produce(topic, value)
            producer.poll(0)
        except BufferError:
            producer.poll(0.02)
        report()


def consume():
    global count
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "error_cb": fail,
            "group.id": group,
            "auto.offset.reset": "earliest",
            # By default a full local queue pauses fetching for a second, and that pause would be all that is measured.
            "fetch.queue.backoff.ms": 10,
        }
    )
    consumer.subscribe([topic])
    while True:
        messages = consumer.consume(1000, 0.02)
        for message in messages:
            if message.error() is not None:
                fail(message.error())
        count += len(messages)
        report()


{"produce": produce, "consume": consume}[action]()
