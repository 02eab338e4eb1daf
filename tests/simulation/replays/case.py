"""A chain of steps, and the circumstances in which it runs."""

import re
from dataclasses import dataclass, fields
from string import Template

from tests.simulation.replays.steps import Deduplicate, HandOver, LookUp, LookUpTotal, Pair, RollUp, Step

_DERIVED = re.compile(r"CREATE (\w+) (\w+)(?: WITH \(.*?\))? AS (.*?);")


@dataclass(frozen=True)
class Case:
    language: str
    steps: tuple[Step, ...]
    seed: int = 1
    tick: int = 1000
    """All times of the input are multiples of so many ms, so that many fall on the edge of a window."""
    rows: int = 150
    """In each stream."""
    disorder: int = 0
    """A stream's row may be written after rows that are up to so many ms newer."""
    backlog: float = 1.0
    """The share of the input that is written before anything runs."""
    future: bool = False
    """Whether one row is dated a year ahead."""
    quiet: bool = False
    """Whether the rows that close the last windows all get the same new key, and so reach only one partition."""
    delays: tuple[float, ...] = (0.0,)
    """For each process, the seconds that it loses whenever it gets records."""
    faults: tuple[str, ...] = ()
    brokers: int = 1
    fetch_bytes: int = 1 << 20
    commit_interval: float = 0.1
    input_keys: str = "check"
    ahead: str = ""
    """The live rows of this topic are written before all others, with a pause of `head_start` seconds."""
    head_start: float = 0.0
    added: int = 0
    """The first topic gets so many more partitions amid the live rows."""
    shape: str = ""
    """See `shapes.py`."""
    is_nested: bool = False
    """Whether the chain is one statement, with a subquery for each step."""

    @property
    def may_have_late_rows(self):
        return self.shape == "by_key" and self.backlog < 1

    @property
    def quiet_after(self):
        """Only a reconnect needs the default. The other cases end sooner with less."""
        return None if self.shape == "reconnect" else 5

    @property
    def silence(self):
        return 10 if self.shape == "stops" else None

    @property
    def inputs(self):
        return {f"in{at}": step.other for at, step in enumerate(self.steps) if getattr(step, "other", None)}

    @property
    def is_timed(self):
        """Whether a step depends on time. Only then is a row from the future a bad one."""
        timed = Deduplicate | LookUp | LookUpTotal | Pair | RollUp
        return any(isinstance(step, timed) or getattr(step, "window", None) for step in self.steps)

    @property
    def output(self):
        return f"S{len(self.steps) - 1}"

    def applications(self):
        """The source of each, which adds its steps to `app`."""
        sources = [""]
        for at, step in enumerate(self.steps):
            if isinstance(step, HandOver):
                sources[-1:] = sources[-1] + self._filled(at, step.ending()), ""
            sources[-1] += self._filled(at, f"$out = {step.python()}\n")
        sources[-1] += f"{self.output}.to('results')"
        return sources

    def statements(self):
        found = []
        for topic, it in self.inputs.items():
            name = "S0" if topic == "in0" else topic
            kind, key = ("STREAM", "KEY") if it.kind == "stream" else ("TABLE", "PRIMARY KEY")
            column, time = (", t BIGINT", ", timestamp='t'") if self.future and topic == "in0" else ("", "")
            found.append(
                f"CREATE {kind} {name} (k STRING {key}, id STRING, a STRING, b STRING, n BIGINT{column})"
                f" WITH (kafka_topic='{topic}', value_format='JSON'{time});"
            )
        chain = [self._filled(at, step.sql()) for at, step in enumerate(self.steps) if at]
        if not self.is_nested:
            return found + chain
        *earlier, (kind, name, select) = _DERIVED.findall(" ".join(chain))
        named = ",\n  ".join(f"{name} AS ({select})" for _, name, select in earlier)
        return [*found, f"CREATE {kind} {name} AS {named and f'WITH {named}'}\n  {select};"]

    def batch(self):
        return [self._filled(at, f"CREATE TABLE $out AS {step.batch()};") for at, step in enumerate(self.steps)]

    def _filled(self, at, text):
        time = ", timestamp=lambda row: row['t']" if self.future else ""
        earlier = sum(isinstance(step, HandOver) for step in self.steps[:at])
        return Template(text).substitute(
            rows=f"S{at - 1}",
            out=f"S{at}",
            other=f"in{at}",
            time=time,
            app=f"app{earlier}",
            silence=f", close_after_silence={self.silence}" if self.silence else "",
            first=", load_first=True" if self.shape == "table_last" else "",
        )

    def __str__(self):
        settings = ", ".join(f"{it.name}={getattr(self, it.name)!r}" for it in fields(self) if it.name != "steps")
        topics = [f"{name}: {it}" for name, it in self.inputs.items()]
        program = (
            self.statements() if self.language == "sql" else [f"app = App(...)\n{it}" for it in self.applications()]
        )
        return "\n".join([settings, *topics, "", *program, "", "For DuckDB:", *self.batch()])
