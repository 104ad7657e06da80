"""The `openstack dms` and `openstack cts` commands, in one process, and otcextensions' calls for messages."""

import io
import json

from openstackclient.shell import OpenStackShell

from checks import check, equal, eventually

shell = OpenStackShell()


def command(line, exit_code=0, run=shell.run_subcommand, service="dms"):
    """After the first command, the others run as they do in the shell's interactive mode."""
    shell.stdout = io.StringIO()
    equal(run([service, *line.split()]), exit_code)
    return json.loads(shell.stdout.getvalue() or "null")


options = "--description text --redrive_policy enable --max_consume_count 3"
queue = command(f"queue create cli fifo {options} -f json", run=shell.run)
dms = shell.client_manager.dms
# `openstack dms group create` raises a TypeError before it sends anything: it misnames an argument of this call.
group = dms.create_group(queue["ID"], "workers")


@check("dms queue create, show and list")
def _():
    shown = command(f"queue show {queue['ID']} -f json")
    equal([shown[key] for key in ("ID", "name", "queue_mode", "description")], [queue["ID"], "cli", "FIFO", "text"])
    equal([row["ID"] for row in command("queue list -f json") if row["name"] == "cli"], [queue["ID"]])


@check("the SDK sends, consumes and acknowledges")
def _():
    sent = dms.send_message(queue["ID"], body="first", attributes={"a": "b"})
    equal(sent.state, 0)
    dms.send_messages(queue["ID"], [{"body": {"n": 2}}])
    messages = []
    while len(messages) < 2:
        polled = list(dms.consume_message(queue["ID"], group.id, time_wait=1, ack_wait=300))
        assert polled, "no message is left"
        dms.ack_message(queue["ID"], group.id, [message.id for message in polled])
        messages += polled
    equal([message.body for message in messages], ["first", {"n": 2}])
    equal(messages[0].attributes, {"a": "b"})


@check("dms group list, with the queue's name, shows the counters")
def _():
    row = {"ID": group.id, "name": "workers", "produced_messages": 2, "consumed_messages": 2, "available_messages": 0}
    row |= {"produced_deadletters": 0, "available_deadletters": 0}
    eventually(lambda: command("group list cli --include_deadletter -f json"), [row])


@check("dms group delete")
def _():
    command(f"group delete {queue['ID']} {group.id}")
    equal(list(dms.groups(queue["ID"])), [])


@check("dms queue delete")
def _():
    command(f"queue delete {queue['ID']}")
    command(f"queue show {queue['ID']}", exit_code=1)


@check("cts trace list, with filters and a marker")
def _():
    def traces(options=""):
        rows = command(f"trace list --resource_name cli {options} -f json", service="cts")
        return [(row["name"], row["resource_type"], row["level"]) for row in rows]

    created, deleted = ("createQueue", "queue", "normal"), ("deleteQueue", "queue", "normal")
    eventually(traces, [deleted, created])
    equal(traces(f"--resource_id {queue['ID']} --level normal --user admin --service_type DMS"), [deleted])
    equal(traces("--start_time 2001-01-01T00:00:00 --end_time 2002-01-01T00:00:00"), [])
    [newest] = command("trace list --resource_name cli --limit 1 --long -f json", service="cts")
    equal(traces(f"--next {newest['id']}"), [created])
