"""Validates /openapi.json, generates a client from it as docs/guides/cloud-clients.md says, and works a queue."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import httpx
from openapi_spec_validator import validate

from checks import check, equal

URL = os.environ["DMS_URL"]
# Formatting the generated code takes longer than generating it, and the generator knows no PEM files.
SETTINGS = {"post_hooks": [], "content_type_overrides": {"application/x-pem-file": "text/plain"}}

scratch = tempfile.TemporaryDirectory()
directory = Path(scratch.name)
document = httpx.get(f"{URL}/openapi.json", timeout=120, trust_env=False).json()
check("the document is valid OpenAPI 3.1")(lambda: validate(document))


@check("a function is generated for every operation, without a warning")
def _():
    (directory / "openapi.json").write_text(json.dumps(document))
    (directory / "settings.json").write_text(json.dumps(SETTINGS))
    options = "--path openapi.json --config settings.json --meta none --output-path milena_client --fail-on-warning"
    command = [sys.executable, "-m", "openapi_python_client", "generate", *options.split()]
    subprocess.run(command, cwd=directory, check=True)
    functions = [file for file in directory.glob("milena_client/api/*/*.py") if file.name != "__init__.py"]
    equal(len(functions), sum(len(methods) for methods in document["paths"].values()))


sys.path.insert(0, scratch.name)

from milena_client import AuthenticatedClient, Client, models
from milena_client.api.groups import create_groups, list_groups
from milena_client.api.messages import acknowledge_messages, receive_messages, send_messages
from milena_client.api.queues import create_queue, delete_queue, get_queue
from milena_client.api.tokens import log_in

LOCAL = {"base_url": URL, "httpx_args": {"trust_env": False}}
user = {"name": os.environ["OS_USERNAME"], "password": os.environ["OS_PASSWORD"]}
credentials = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}}}
login = log_in.sync_detailed(client=Client(**LOCAL), body=models.LogInBody.from_dict(credentials))
project = login.parsed.token.project.id
token = login.headers["X-Subject-Token"]
client = AuthenticatedClient(**LOCAL, token=token, prefix="", auth_header_name="X-Auth-Token")
queue = create_queue.sync(project, client=client, body=models.NewQueue(name="generated")).id


@check("sends, receives and acknowledges a message")
def _():
    workers = models.CreateGroupsBody(groups=[models.NewGroup(name="workers")])
    group = create_groups.sync(project, queue, client=client, body=workers).groups[0].id
    batch = models.SendMessagesBody(messages=[models.Message(body={"order": 1}, tags=["new"])])
    equal([result.state for result in send_messages.sync(project, queue, client=client, body=batch).messages], [0])
    [received] = receive_messages.sync(project, queue, group, client=client, time_wait=60)
    equal([received.message.body, received.message.tags], [{"order": 1}, ["new"]])
    done = models.Acknowledgement(handler=received.handler, status=models.AcknowledgementStatus.SUCCESS)
    counts = acknowledge_messages.sync(project, queue, group, client=client, body=models.Acknowledgements([done]))
    equal([counts.success, counts.fail], [1, 0])
    equal([type(one) for one in list_groups.sync(project, queue, client=client).groups], [models.Group])


@check("queues and errors have their named types")
def _():
    equal(type(get_queue.sync(project, queue, client=client)), models.Queue)
    equal(delete_queue.sync_detailed(project, queue, client=client).status_code, 204)
    equal(type(get_queue.sync(project, queue, client=client)), models.Error)
    equal(get_queue.sync(project, queue, client=Client(**LOCAL)).error_code, "DMS.10240103")
