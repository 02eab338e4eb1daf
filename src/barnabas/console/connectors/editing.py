"""Creates a connector or changes its settings, with a form that is made from its class's definitions."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from barnabas.connect.client import ConnectClient
from barnabas.console.connectors.worker import definitions_of, masker_of, worker_of
from barnabas.console.frame import AS_USER, Action, Field, Form, Plan, Problem, Visit
from barnabas.console.frame.plans import about
from barnabas.service.masking import MASK, Masker, shown_names

_PREFIX: Final = "setting:"
_FIXED: Final = ("name", "connector.class")
_ORDER: Final = {"HIGH": 0, "MEDIUM": 1}
"""Settings of low importance get an input only once they are set."""


class _Subject(NamedTuple):
    """`stored` is empty for a new connector."""

    worker: ConnectClient
    connector_class: str
    definitions: list[Any]
    stored: dict[str, str]


async def _subject(visit: Visit, form: Form) -> _Subject:
    if visit.console.settings.withholds:
        advice = "A connector could copy them elsewhere. Use `barnabas connector create`."
        raise Problem("This console hides some records, so it configures no connectors.", 403, advice)
    worker = await worker_of(visit)
    stored = (await worker.info(form.raw("connector")))["config"] if "connector" in form else {}
    connector_class = stored.get("connector.class") or form.raw("class")
    if not connector_class:
        raise Problem("Choose the connector's class first.", advice="Begin with “New connector” in the list.")
    return _Subject(worker, connector_class, await definitions_of(worker, connector_class), stored)


async def _fields(visit: Visit, form: Form) -> list[Field]:
    _, _, definitions, stored = await _subject(visit, form)
    masker = masker_of(definitions, stored)
    shown, defined = masker.masked(), {each["name"]: each for each in definitions}
    offered = sorted(
        (each for each in definitions if _is_required(each) or each["importance"] in _ORDER),
        key=lambda each: (not _is_required(each), _ORDER.get(each["importance"], 2)),
    )
    names = [name for name in dict.fromkeys([*shown, *(each["name"] for each in offered)]) if name not in _FIXED]
    return [
        *([Field("connector", kind="hidden")] if stored else [Field("class", kind="hidden"), _NAME]),
        *(
            _field(name, defined.get(name), shown.get(name, ""), is_secret=_is_password(masker, shown, name))
            for name in names
        ),
        Field("more", "Other settings", "textarea", help="A `name=value` on each line, such as those of transforms."),
    ]


def _is_password(masker: Masker, shown: dict[str, str], name: str) -> bool:
    """A reference to a secret gets an ordinary input."""
    return masker.is_secret(name) and shown.get(name, "") in ("", MASK)


def _is_required(definition: Any) -> bool:
    return bool(definition["required"]) and definition["default_value"] is None


def _field(name: str, definition: Any, value: str, *, is_secret: bool) -> Field:
    help_text = (definition and definition["documentation"]) or ""
    if is_secret:
        kept = " Leave it empty to keep the stored one." if value else ""
        return Field(_PREFIX + name, name, "password", help=help_text + kept)
    return Field(
        _PREFIX + name,
        name,
        "textarea" if "\n" in value or "\r" in value else "text",
        value,
        help_text,
        choices=("true", "false") if definition and definition["type"] == "BOOLEAN" else (),
        required=bool(definition) and _is_required(definition),
        placeholder=(definition and definition["default_value"]) or "",
    )


def _wanted(subject: _Subject, form: Form) -> dict[str, str]:
    """A value that is as the form showed it stands for the stored one. An emptied input removes its setting."""
    stored, masker = subject.stored, masker_of(subject.definitions, subject.stored)
    shown, config = masker.masked(), dict(stored)
    real = {label: name for name, label in shown_names(stored).items()}
    for key, text in form.items:
        name, value = key.removeprefix(_PREFIX), text.replace("\r\n", "\n")
        in_form = "" if _is_password(masker, shown, name) else shown.get(name, "").replace("\r\n", "\n")
        is_as_shown = name in shown and value == in_form
        if key.startswith(_PREFIX) and not is_as_shown:
            name = real.get(name, name)
            config.pop(name, None)
            config |= {name: value} if value else {}
    name = form.raw("connector") if stored else form.text("name")
    return config | form.pairs("more") | {"name": name, "connector.class": subject.connector_class}


async def _plan(visit: Visit, form: Form) -> Plan:
    worker, _, definitions, stored = subject = await _subject(visit, form)
    config = _wanted(subject, form)
    name = config["name"]
    if not stored and name in await worker.connectors():
        raise Problem(f"There is a connector named {name} already.", 409, field="name")
    for key, text in config.items():
        if text != stored.get(key) and MASK in text:  # Java's worker would store the mask in place of the secret
            raise Problem(f"{key}: you have changed it, so give the secret in place of {MASK}.", field=_PREFIX + key)
    for each in (await worker.validate(config))["configs"]:
        if (value := each["value"]) and value["errors"]:
            said = masker_of(definitions, stored).scrubbed(str(value["errors"][0]))
            raise Problem(f"{value['name']}: {said}", field=_PREFIX + value["name"])
    shown = masker_of(definitions, config).masked()
    changes = [
        f"{label} = {shown[label]}" for key, label in shown_names(config).items() if config[key] != stored.get(key)
    ]
    changes += [f"{label} is removed" for key, label in shown_names(stored).items() if key not in config]

    async def run() -> str:
        if not stored:
            await worker.create(name, config)
            return f"The connector {name} is created."
        if (await worker.info(name))["config"] != stored:
            raise Problem("Somebody has changed the connector since the preview.", 409, "Edit it again.")
        await worker.put(name, config)
        return f"The connector {name} has its new settings."

    if not changes:
        return Plan(f"The settings of {name} stay as they are")
    return Plan(
        f"{'Change the settings of' if stored else 'Create the connector'} {name}",
        ["connector", "create", *about(name, "--file", "connector.json", *(["--replace"] if stored else []))],
        run,
        then=visit.url("connectors", name),
        changes=changes,
        warnings=["Its tasks restart."] if stored else [],
    )


_NAME: Final = Field("name", "Name", required=True)
_INTRO: Final = "An empty input keeps its default. The command reads the same settings from a file."
CREATE: Final = Action("connector-create", "New connector", AS_USER, _plan, _fields, _INTRO)
EDIT: Final = Action("connector-edit", "Edit connector", AS_USER, _plan, _fields, _INTRO)
