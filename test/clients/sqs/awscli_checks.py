"""Debian's awscli, which speaks the query protocol: the command itself, and every operation through its botocore."""

import json
import os
import subprocess
from urllib.request import urlopen

import awscli  # It provides its own copy of botocore under that name.
import botocore.session
from checks import check, equal, raises

ENDPOINT = os.environ["AWS_ENDPOINT_URL_SQS"]
TEXT = " 1 + 1 < 3 & \"a\" = 'b' ]]> %41 \\n\r\n\té😀 "

sqs = botocore.session.get_session().create_client("sqs", endpoint_url=ENDPOINT)
called = set()
sqs.meta.events.register("before-call", lambda model, **_: called.add(model.name) and None)


def aws(*arguments):
    command = ["/usr/bin/aws", "--endpoint-url", ENDPOINT, "--output", "json", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    if done.returncode != 0:
        raise RuntimeError(done.stderr)
    return json.loads(done.stdout)


@check("the command creates a queue in the account that STS names, sends and receives")
def _():
    url = aws("sqs", "create-queue", "--queue-name", "cli-jobs")["QueueUrl"]
    equal(url, f"{ENDPOINT}/{aws('sts', 'get-caller-identity')['Account']}/cli-jobs")
    aws("sqs", "send-message", "--queue-url", f"{ENDPOINT}/000000000000/cli-jobs", "--message-body", TEXT)
    equal(aws("sqs", "receive-message", "--queue-url", url, "--wait-time-seconds", "20")["Messages"][0]["Body"], TEXT)
    sqs.delete_queue(QueueUrl=url)


@check("the command says that SNS is not supported")
def _():
    error = raises(RuntimeError, lambda: aws("sns", "list-topics"))
    assert "SNS is not supported" in str(error), error


@check("queues have attributes, tags and pages")
def _():
    dead = sqs.create_queue(QueueName="query-dead")["QueueUrl"]
    url = sqs.create_queue(QueueName="query-jobs", Attributes={"DelaySeconds": "5"}, tags={"a": "1"})["QueueUrl"]
    equal(sqs.get_queue_url(QueueName="query-jobs")["QueueUrl"], url)
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix="query-", PaginationConfig={"PageSize": 1})
    equal([page["QueueUrls"] for page in pages], [[dead], [url]])
    arn = sqs.get_queue_attributes(QueueUrl=dead, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    policy = {"deadLetterTargetArn": arn, "maxReceiveCount": 3}
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": json.dumps(policy)})
    shown = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
    equal([shown["DelaySeconds"], json.loads(shown["RedrivePolicy"])], ["5", policy])
    equal(sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"], [url])
    sqs.tag_queue(QueueUrl=url, Tags={"<b>": TEXT, "empty": ""})
    equal(sqs.list_queue_tags(QueueUrl=url)["Tags"], {"a": "1", "<b>": TEXT, "empty": ""})
    sqs.untag_queue(QueueUrl=url, TagKeys=["a", "<b>"])
    equal(sqs.list_queue_tags(QueueUrl=url)["Tags"], {"empty": ""})
    for one in (url, dead):
        sqs.delete_queue(QueueUrl=one)


@check("batches keep their order and their attributes, and entries fail by themselves")
def _():
    settings = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "600"}
    url = sqs.create_queue(QueueName="batches.fifo", Attributes=settings)["QueueUrl"]
    binary = {"DataType": "Binary", "BinaryValue": b"\xfb"}
    attributes = {"a.b": {"DataType": "String", "StringValue": TEXT}, "c": binary}
    trace = {"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=1"}}
    common = {"MessageGroupId": "g", "MessageAttributes": attributes, "MessageSystemAttributes": trace}
    ids = list("0123456789")
    sent = sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": id, "MessageBody": id, **common} for id in ids])
    equal([one["Id"] for one in sent["Successful"]], ids)
    asked = {"AttributeNames": ["AWSTraceHeader"], "MessageAttributeNames": ["All"], "WaitTimeSeconds": 20}
    messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, **asked)["Messages"]
    equal([one["Body"] for one in messages], ids)
    equal([messages[0]["MessageAttributes"], messages[0]["Attributes"]], [attributes, {"AWSTraceHeader": "Root=1"}])
    first, second = (one["ReceiptHandle"] for one in messages[:2])
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=first, VisibilityTimeout=600)
    sqs.delete_message(QueueUrl=url, ReceiptHandle=first)
    entries = [{"Id": "good", "ReceiptHandle": second}, {"Id": "bad", "ReceiptHandle": "<\x00>"}]
    renewals = [{**entry, "VisibilityTimeout": 600} for entry in entries]
    for call, given in ((sqs.change_message_visibility_batch, renewals), (sqs.delete_message_batch, entries)):
        result = call(QueueUrl=url, Entries=given)
        equal(result["Successful"], [{"Id": "good"}])
        equal([(one["Code"], one["SenderFault"]) for one in result["Failed"]], [("ReceiptHandleIsInvalid", True)])
    sqs.purge_queue(QueueUrl=url)
    equal(sqs.receive_message(QueueUrl=url).get("Messages"), None)
    sqs.delete_queue(QueueUrl=url)


@check("a presigned URL sends, and errors have their classes")
def _():
    url = sqs.create_queue(QueueName="presigned")["QueueUrl"]
    urlopen(sqs.generate_presigned_url("send_message", {"QueueUrl": url, "MessageBody": TEXT}, HttpMethod="GET"))
    equal(sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"][0]["Body"], TEXT)
    errors = sqs.exceptions
    raises(errors.InvalidMessageContents, lambda: sqs.send_message(QueueUrl=url, MessageBody="\x00"))
    raises(errors.EmptyBatchRequest, lambda: sqs.send_message_batch(QueueUrl=url, Entries=[]))
    label = {"QueueUrl": url, "Label": "a"}
    raises(errors.UnsupportedOperation, lambda: sqs.add_permission(**label, AWSAccountIds=["1"], Actions=["*"]))
    raises(errors.UnsupportedOperation, lambda: sqs.remove_permission(**label))
    sqs.delete_queue(QueueUrl=url)
    raises(errors.QueueDoesNotExist, lambda: sqs.delete_queue(QueueUrl=url))


@check("every operation was called in the query protocol")
def _():
    equal(sqs.meta.service_model.protocol, "query")
    equal(called, set(sqs.meta.service_model.operation_names))
