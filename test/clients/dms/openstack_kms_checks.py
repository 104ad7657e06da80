"""The `openstack kms` commands, in one process, and otcextensions' calls for data keys."""

import io
import json

from openstack.exceptions import DuplicateResource, SDKException
from openstackclient.shell import OpenStackShell

from checks import check, equal, raises

shell = OpenStackShell()
ENABLED, DISABLED, PENDING_DELETION = "2", "3", "4"


def command(line, exit_code=0, run=shell.run_subcommand):
    """After the first command, the others run as they do in the shell's interactive mode."""
    shell.stdout = io.StringIO()
    equal(run(["kms", *line.split()]), exit_code)
    return json.loads(shell.stdout.getvalue() or "null")


def listed(options=""):
    rows = command(f"cmk list {options} -f json")
    return sorted((row["key_alias"], row["key_state"]) for row in rows if row["key_alias"].startswith("cli-"))


key = command("cmk create cli-first --description text -f json", run=shell.run)
other = command("cmk create cli-second -f json")
kms = shell.client_manager.kms


@check("kms cmk create, show by id and by alias, and list")
def _():
    equal([key[name] for name in ("key_alias", "key_description", "key_state")], ["cli-first", "text", ENABLED])
    equal(command(f"cmk show {key['ID']} -f json"), key)
    equal(command("cmk show cli-first -f json"), key)
    command("cmk show missing", exit_code=1)
    raises(DuplicateResource, lambda: kms.create_key(key_alias="cli-first"))
    for options in ("", "--limit 1"):
        equal(listed(options), [("cli-first", ENABLED), ("cli-second", ENABLED)])


@check("the SDK creates, wraps and unwraps data keys")
def _():
    def unwrapped(cipher_text, key_id=key["ID"]):
        return kms.decrypt_datakey(key_id, cipher_text, "64").plain_text

    data_key = kms.create_datakey(key["ID"], datakey_length=512)
    plain_text, cipher_text = data_key.plain_text, data_key.cipher_text
    equal(len(bytes.fromhex(plain_text)), 64)
    equal(unwrapped(cipher_text), plain_text)
    raises(SDKException, lambda: unwrapped(cipher_text, other["ID"]))

    wrapped_again = kms.encrypt_datakey(data_key).cipher_text
    assert wrapped_again != cipher_text
    equal(unwrapped(wrapped_again), plain_text)

    hidden = kms.create_datakey_wo_plain(key["ID"], datakey_length=512)
    equal(hidden.plain_text, None)
    equal(len(bytes.fromhex(unwrapped(hidden.cipher_text))), 64)


@check("kms cmk disable and enable")
def _():
    command("cmk disable cli-first")
    equal(listed(f"--state {DISABLED}"), [("cli-first", DISABLED)])
    raises(SDKException, lambda: kms.create_datakey(key["ID"], datakey_length=512))
    command("cmk enable cli-first")
    equal(command("cmk show cli-first -f json"), key)


@check("kms cmk delete and cancel delete")
def _():
    command("cmk delete cli-first 7")
    shown = command("cmk show cli-first -f json")
    days = (int(shown["scheduled_deletion_date"]) - int(shown["creation_date"])) // 86_400_000
    equal([shown["key_state"], days], [PENDING_DELETION, 7])
    command("cmk enable cli-first", exit_code=1)
    command("cmk cancel delete cli-first")
    equal(command("cmk show cli-first -f json"), key | {"key_state": DISABLED})


@check("kms quota list")
def _():
    equal([(row["type"], row["quota"]) for row in command("quota list -f json")], [("CMK", 100)])
