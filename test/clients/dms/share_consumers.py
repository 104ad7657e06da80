"""librdkafka's share consumers; share-consumers.ts has the program's contract."""

import sys

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def subscribe(topic, group, client_id):
    consumer = ShareConsumer({
        "bootstrap.servers": sys.argv[1],
        "group.id": group,
        "client.id": client_id,
        "share.acknowledgement.mode": "explicit",
    })
    consumer.subscribe([topic])
    return client_id, consumer


def poll(client_id, consumer):
    is_releasing = False
    for message in consumer.poll(0.02):
        if message.error():
            raise KafkaException(message.error())
        value = message.value().decode()
        if value == "13" and message.delivery_count() == 1:
            is_releasing = True
            print("release", client_id, value)
        if not is_releasing:
            print("accept", client_id, value)
        consumer.acknowledge(message, AcknowledgeType.RELEASE if is_releasing else AcknowledgeType.ACCEPT)


consumers = [subscribe(*triple.split(",")) for triple in sys.argv[2:]]
while True:
    for each in consumers:
        poll(*each)
