"""Creates a connector or changes its settings, with a form that is made from its class's definitions."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from barnabas.connect.client import ConnectClient, WorkerError
from barnabas.connect.connector_files import INITIAL_STATES
from barnabas.console.connectors.drafts import Draft, draft_of, keep, worker_for_edits
from barnabas.console.connectors.form import PREFIX, Inputs, unused_notes
from barnabas.console.connectors.worker import all_definitions, parts_of
from barnabas.console.frame import AS_USER, Action, Field, Form, Plan, Problem, Visit
from barnabas.console.frame.plans import about
from barnabas.service.masking import MASK, shown_names


async def _first_draft(worker: ConnectClient, form: Form) -> Draft:
    stored = (await worker.info(form.raw("connector")))["config"] if "connector" in form else {}
    config = stored | {"name": form.raw("connector")} if stored else {"connector.class": form.raw("class")}
    if not config.get("connector.class"):
        raise Problem("Choose the connector's class first.", advice="Begin with “New connector” in the list.")
    return Draft(config, stored, await all_definitions(worker, config))


async def _check_unchanged(worker: ConnectClient, draft: Draft) -> None:
    if draft.stored and (await worker.info(draft.config["name"]))["config"] != draft.stored:
        raise Problem("Somebody has changed the connector since you began.", 409, "Edit it again.")


async def _prepare(visit: Visit, form: Form) -> tuple[Form, Problem | None]:
    """Moves what was posted into a new draft."""
    worker = await worker_for_edits(visit)
    old = draft_of(visit, form) if "draft" in form else await _first_draft(worker, form)
    await _check_unchanged(worker, old)
    config, problem = Inputs(old).read(form)
    draft = replace(
        old,
        config=config,
        definitions=await all_definitions(worker, config),
        initial_state=form.choice("initial_state", INITIAL_STATES, old.initial_state),
        secret=frozenset(filter(old.masker.is_secret, config)),
    )
    items = [("draft", keep(visit, draft)), ("_class", config["connector.class"])]
    items += [("connector", config["name"])] if draft.stored else []
    items += [("_note", note) for note in draft.notes]
    items += [("_changed", it.title) for it in parts_of(config) if config.get(it.setting) != old.config.get(it.setting)]
    return Form(items), problem


async def _fields(visit: Visit, form: Form) -> list[Field]:
    plugins = await (await worker_for_edits(visit)).plugins(connectors_only=False)
    return [Field("draft", kind="hidden"), *Inputs(draft_of(visit, form)).fields(plugins)]


@contextmanager
def _without_secrets(draft: Draft) -> Iterator[None]:
    """Java's worker quotes values in its refusals."""
    try:
        yield
    except WorkerError as error:
        raise WorkerError(error.status, draft.scrubbed(str(error))) from None


async def _validate(worker: ConnectClient, draft: Draft) -> None:
    config, labels = draft.config, shown_names(draft.config)
    if not config["name"]:
        raise Problem("Name is missing.", field="name")
    if not draft.stored and config["name"] in await worker.connectors():
        raise Problem(f"There is a connector named {config['name']} already.", 409, field="name")
    for key, text in config.items():
        if text != draft.stored.get(key) and MASK in text:  # Java's worker would store the mask in place of the secret
            raise Problem(f"{labels[key]}: give the secret in place of {MASK}.", field=PREFIX + labels[key])
    with _without_secrets(draft):
        values = [each["value"] for each in (await worker.validate(config))["configs"]]
    if wrong := {labels.get(it["name"], it["name"]): str(it["errors"][0]) for it in values if it and it["errors"]}:
        first, *others = (f"{name}: {draft.scrubbed(said).removesuffix('.')}." for name, said in wrong.items())
        raise Problem(first, advice=" ".join(others), field=f"{PREFIX}{next(iter(wrong))}")


async def _plan(visit: Visit, form: Form) -> Plan:
    worker, draft = await worker_for_edits(visit), draft_of(visit, form)
    await _validate(worker, draft)
    config, stored, shown = draft.config, draft.stored, draft.masker.masked()
    name = config["name"]
    state = None if draft.initial_state == "RUNNING" else draft.initial_state  # older workers refuse the field
    changes = [
        f"{label} = {shown[label]}" for key, label in shown_names(config).items() if config[key] != stored.get(key)
    ]
    changes += [f"{label} is removed" for key, label in shown_names(stored).items() if key not in config]
    changes += [f"It begins {state.lower()}"] if state and not stored else []

    async def run() -> str:
        with _without_secrets(draft):
            if not stored:
                await worker.create(name, config, initial_state=state)
                return f"The connector {name} is created."
            await _check_unchanged(worker, draft)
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
        warnings=[*draft.notes, *unused_notes(config), *(["Its tasks restart."] if stored else [])],
    )


_INTRO: Final = "An empty input keeps its default."
CREATE: Final = Action(
    "connector-create", "New connector", AS_USER, _plan, _fields, _INTRO, "connectors/form.html", _prepare
)
EDIT: Final = replace(CREATE, name="connector-edit", title="Edit connector")
