"""The transactional librdkafka producer of client-bugs.ts: BOOTSTRAP TOPIC MAX_IDLE_MS TIMEOUT_SECONDS.

It commits offsets in one transaction, and in another when only one broker is left.
"""

import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, topic, max_idle_ms, timeout = sys.argv[1:]
settings = {"transactional.id": f"{topic}-{max_idle_ms}", "connections.max.idle.ms": max_idle_ms}
producer = Producer({"bootstrap.servers": bootstrap} | settings)
group = Consumer({"group.id": topic}).consumer_group_metadata()


def commit():
    producer.begin_transaction()
    print("step: sending")
    producer.send_offsets_to_transaction([TopicPartition(topic, 0, 0)], group, float(timeout))
    producer.commit_transaction()
    print("step: committed")


def has_one_broker():
    try:
        return len(producer.list_topics(topic, 10).brokers) == 1
    except KafkaException as error:
        print(error)
        return False


producer.init_transactions()
commit()
while not has_one_broker():
    time.sleep(0.2)
commit()
