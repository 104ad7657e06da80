"""Confluent's Python serializers, through a broker: serializers.py BOOTSTRAP REGISTRY_URL OTHER_NODE'S_URL"""

import json
import sys

from checks import check, equal, raises
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry import record_subject_name_strategy, topic_record_subject_name_strategy
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

bootstrap, url, other_url = sys.argv[1:]
producer = Producer({"bootstrap.servers": bootstrap})


def registry(at=url):
    """A new client, which has nothing cached."""
    return SchemaRegistryClient({"url": at, "basic.auth.user.info": "app:app-secret"})


def context(topic, headers=None):
    return SerializationContext(topic, MessageField.VALUE, headers)


def through_topic(topic, serializer, deserializer, value):
    sent = context(topic, [])
    producer.produce(topic, serializer(value, sent), headers=sent.headers)
    equal(producer.flush(120), 0)
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    message = consumer.poll(120)
    consumer.close()
    return deserializer(message.value(), context(topic, message.headers()))


def avro(name, *fields):
    return json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": list(fields)})


ID = {"name": "id", "type": "long"}
NOTE = {"name": "note", "type": ["null", "string"], "default": None}


@check("Avro: a newer reader reads what was registered at another node")
def _():
    serializer = AvroSerializer(registry(), avro("Order", ID))
    deserializer = AvroDeserializer(registry(other_url), avro("Order", ID, NOTE))
    equal(through_topic("avro", serializer, deserializer, {"id": 2**60}), {"id": 2**60, "note": None})


@check("Avro: an incompatible schema fails the send, and the error names the field")
def _():
    serializer = AvroSerializer(registry(), avro("Order", ID, {"name": "price", "type": "int"}))
    error = raises(SchemaRegistryError, lambda: serializer({"id": 1, "price": 1}, context("avro")))
    equal((error.http_status_code, "price" in error.error_message), (409, True))


@check("Avro: without registration, by look-up and by the latest version")
def _():
    expected = AvroSerializer(registry(), avro("Order", ID))({"id": 1}, context("avro"))
    for conf in [{}, {"use.latest.version": True}, {"normalize.schemas": True}]:
        serializer = AvroSerializer(registry(), avro("Order", ID), conf={"auto.register.schemas": False, **conf})
        equal(serializer({"id": 1}, context("avro")), expected)


@check("Avro: a GUID in a header, and a reference")
def _():
    registry().register_schema("money", Schema(avro("Money", {"name": "cents", "type": "double"}), "AVRO"))
    schema = Schema(avro("Bill", {"name": "sum", "type": "shop.Money"}), "AVRO", [SchemaReference("shop.Money", "money", 1)])
    serializer = AvroSerializer(registry(), schema, conf={"schema.id.serializer": header_schema_id_serializer})
    bill = {"sum": {"cents": 0.5}}
    equal(through_topic("bills", serializer, AvroDeserializer(registry(other_url)), bill), bill)


@check("JSON Schema: a round trip, and a narrower schema is refused")
def _():
    schema = {"title": "User", "type": "object", "properties": {"age": {"type": "number"}}}
    serializer = JSONSerializer(json.dumps(schema), registry())
    deserializer = JSONDeserializer(None, schema_registry_client=registry(other_url))
    equal(through_topic("json", serializer, deserializer, {"age": 3}), {"age": 3})
    narrower = JSONSerializer(json.dumps({**schema, "required": ["age"]}), registry())
    equal(raises(SchemaRegistryError, lambda: narrower({"age": 3}, context("json"))).http_status_code, 409)


def message_class(id_type):
    """What protoc generates for two files. The message is the second of its file, and has a map and an import."""
    files = [
        """name: "shop/money.proto" package: "shop" syntax: "proto3"
        message_type { name: "Money" field { name: "cents" number: 1 type: TYPE_INT64 label: LABEL_OPTIONAL } }""",
        """name: "shop/order.proto" package: "shop" syntax: "proto3"
        dependency: "shop/money.proto" dependency: "google/protobuf/timestamp.proto"
        message_type { name: "Unused" }
        message_type {
          name: "Order"
          field { name: "id" number: 1 type: %s label: LABEL_OPTIONAL }
          field { name: "sum" number: 2 type: TYPE_MESSAGE type_name: ".shop.Money" label: LABEL_OPTIONAL }
          field { name: "at" number: 3 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" label: LABEL_OPTIONAL }
          field { name: "tags" number: 4 type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" label: LABEL_REPEATED }
          nested_type {
            name: "TagsEntry" options { map_entry: true }
            field { name: "key" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL }
            field { name: "value" number: 2 type: TYPE_STRING label: LABEL_OPTIONAL }
          }
        }"""
        % id_type,
    ]
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    for text in files:
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


@check("Protobuf: descriptors with imports are registered, read back, and stored as text")
def _():
    Order = message_class("TYPE_INT32")
    order = Order(id=7, sum={"cents": 5}, at={"seconds": 9}, tags={"a": "b"})
    deserializer = ProtobufDeserializer(Order, {}, registry(other_url))
    equal(through_topic("proto", ProtobufSerializer(Order, registry()), deserializer, order), order)
    stored = registry().get_latest_version("proto-value").schema
    equal(("map<string, string> tags = 4;" in stored.schema_str, stored.references[0].name), (True, "shop/money.proto"))
    latest = ProtobufSerializer(Order, registry(), {"auto.register.schemas": False, "use.latest.version": True})
    equal(deserializer(latest(order, context("proto")), context("proto")), order)
    equal(registry().register_schema("proto-value", stored), registry().get_latest_version("proto-value").schema_id)


@check("Protobuf: a changed type is refused")
def _():
    Order = message_class("TYPE_STRING")
    serializer = ProtobufSerializer(Order, registry())
    equal(raises(SchemaRegistryError, lambda: serializer(Order(id="x"), context("proto"))).http_status_code, 409)


admin = AdminClient({"bootstrap.servers": bootstrap})
idempotent = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
Order = message_class("TYPE_INT32")
USER = json.dumps({"title": "User", "type": "object", "properties": {"name": {"type": "string"}}})
FORMATS = {
    "Avro": (lambda conf: AvroSerializer(registry(), avro("Note", NOTE), conf=conf), {"note": "a teapot"}),
    "JSON": (lambda conf: JSONSerializer(USER, registry(), conf=conf), {"name": "Ada"}),
    "Protobuf": (lambda conf: ProtobufSerializer(Order, registry(), conf), Order(id=7, tags={"a": "b"})),
}
STRATEGIES = {
    "TopicNameStrategy": {},
    "RecordNameStrategy": {"subject.name.strategy": record_subject_name_strategy},
    "TopicRecordNameStrategy": {"subject.name.strategy": topic_record_subject_name_strategy},
}


def create_validated(topic, strategy="TopicNameStrategy"):
    """On the node that is only a broker. The schemas are registered at the other one."""
    config = {"milena.value.content.validation": "true", "confluent.value.subject.name.strategy": strategy}
    admin.create_topics([NewTopic(topic, 1, replica_assignment=[[2]], config=config)])[topic].result(120)


def errors_of(topic, *values, headers=None):
    """Each value gets a batch of its own."""
    errors = []
    for value in values:
        idempotent.produce(topic, value, headers=headers, on_delivery=lambda error, _: errors.append(error))
        equal(idempotent.flush(120), 0)
    return errors


for name, (serializer_with, value) in FORMATS.items():

    @check(f"{name}: a validated topic refuses a wrong subject, a plain string and a damaged payload, and goes on")
    def _():
        topic = f"valid-{name}"
        create_validated(topic)
        good = serializer_with({})(value, context(topic))
        foreign = AvroSerializer(registry(), avro("Foreign", ID))({"id": 1}, context("foreign"))
        errors = errors_of(topic, good, foreign, b"plain", good[:-1], None, good)
        refused = KafkaError.INVALID_RECORD
        equal([error and error.code() for error in errors], [None, refused, refused, refused, None, None])

    @check(f"{name}: each strategy is validated, with the id in the prefix and with a GUID in a header")
    def _():
        for strategy, conf in STRATEGIES.items():
            topic = f"{strategy}-{name}"
            create_validated(topic, strategy)
            for place in [{}, {"schema.id.serializer": header_schema_id_serializer}]:
                sent = context(topic, [])
                data = serializer_with({**conf, **place})(value, sent)
                equal(errors_of(topic, data, headers=sent.headers), [None])


@check("an idempotent producer loses and repeats nothing when batches in flight are refused")
def _():
    create_validated("in-flight")
    serializer = AvroSerializer(registry(), avro("Order", ID))
    eager = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "batch.num.messages": 1})
    offsets = {}
    for index in range(40):
        value = b"plain" if index % 10 == 0 else serializer({"id": index}, context("in-flight"))
        report = lambda error, message, index=index: offsets.update({index: None if error else message.offset()})
        eager.produce("in-flight", value, on_delivery=report)
    equal(eager.flush(120), 0)
    equal([offsets[index] for index in range(40)], [None if i % 10 == 0 else i - 1 - i // 10 for i in range(40)])


@check("the client's calls for configs, modes and deletion, and a wrong password")
def _():
    client = registry()
    client.set_compatibility("json-value", "full")
    equal((client.get_compatibility("json-value"), client.get_global_mode()), ("FULL", "READWRITE"))
    equal(client.delete_subject("json-value"), [1])
    equal(client.delete_subject("json-value", permanent=True), [1])
    equal(raises(SchemaRegistryError, lambda: client.get_versions("json-value")).error_code, 40401)
    stranger = SchemaRegistryClient({"url": url, "basic.auth.user.info": "app:wrong"})
    equal(raises(SchemaRegistryError, stranger.get_subjects).http_status_code, 401)
