"""The librdkafka load client; history.ts has its contract."""

import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer

bootstrap, topic, partitions, *credentials = sys.argv[1:]
common = {
    "bootstrap.servers": bootstrap,
    "socket.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 3000,
    "reconnect.backoff.max.ms": 500,
    # An idle connection to a frozen or deposed leader produces no error that would refresh the metadata.
    "topic.metadata.refresh.interval.ms": 3000,
    "log_level": 3,
}
if credentials:
    common |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256"}
    common |= dict(zip(["ssl.ca.location", "sasl.username", "sasl.password"], credentials))


def say(line):
    sys.stdout.write(line + "\n")


def delivered(error, message):
    if error is not None:
        say(f"error: {error}")
    # librdkafka reports no offset for a batch that a later acknowledgement implies.
    elif message.offset() is not None and message.offset() >= 0:
        say(f"ack {message.partition()} {message.offset()} {message.value().decode()}")


def produce():
    own = {"enable.idempotence": True, "message.timeout.ms": 900_000}
    if os.environ.get("ONE_IN_FLIGHT") == "true":
        own["max.in.flight"] = 1
    producer = Producer(common | own)
    for number in itertools.count(1):
        producer.produce(topic, str(number), partition=number % int(partitions), on_delivery=delivered)
        time.sleep(0.1)
        producer.poll(0)


def consume():
    while True:
        consume_until_stuck()


def consume_until_stuck():
    """librdkafka gives up on its partitions if the coordinator moves several times during one OffsetFetch."""
    group = {"group.id": topic, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer(common | group | {"session.timeout.ms": 10_000, "heartbeat.interval.ms": 1000})
    consumer.subscribe([topic])
    while True:
        messages = consumer.consume(10_000, 0.5)
        for message in messages:
            if message.error():
                say(f"error: {message.error()}")
                if "Failed to fetch committed offset" in message.error().str():
                    return consumer.close()
            else:
                say(f"read {message.partition()} {message.offset()} {message.value().decode()}")
        try:
            for committed in consumer.commit(asynchronous=False) if messages else []:
                if committed.error is None and committed.offset >= 0:
                    say(f"commit {committed.partition} {committed.offset}")
        except KafkaException as error:
            say(f"error: {error}")


threading.Thread(target=consume, daemon=True).start()
produce()
