"""`barnabas apply` and `export` on the manual's file, for any cluster with SCRAM logins and ACLs, and any worker."""

import re
from pathlib import Path

from tests.support.cli.command_harness import run_here

PAGE = (Path(__file__).parents[3] / "docs/operate/topics-in-git.md").read_text(encoding="utf-8")
FILE = re.search(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[1].replace(
    "zstd",
    "zstd, min.cleanable.dirty.ratio: 1, segment.ms: 0600000, cleanup.policy: 'compact, delete', preallocate: FALSE",
)
FILE += """\
      consumer.override.sasl.jaas.config: >-
        org.apache.kafka.common.security.scram.ScramLoginModule required
        username="shop-billing" password="${env:BILLING_PASSWORD}";
    state: stopped
"""
NOTHING = "scope: shop*\ntopics: {}\nusers: {}\nquotas: []\nschemas: {}\nconnectors: {}\n"


class Commands:
    def __init__(self, directory, *options):
        self.file, self._options = directory / "shop.yaml", options

    def run(self, *arguments, code=0, stdin=""):
        ended = run_here(*arguments, *self._options, stdin=stdin)
        said = ended.stdout + ended.stderr
        assert ended.returncode == code, said
        assert "s3cret" not in said
        return ended

    def apply(self, text, *options, **more):
        self.file.write_text(text, encoding="utf-8")
        return self.run("apply", str(self.file), *options, **more)

    def settle(self, text, *options):
        """Returns the plan, after a second one has turned out empty."""
        plan = self.apply(text, *options).stdout
        assert self.apply(text, "--check", *options).stdout.endswith("nothing to change\n")
        return plan

    def export(self, scope="shop*"):
        return self.run("export", "--scope", scope).stdout


def life_of_a_file(commands, monkeypatch):
    monkeypatch.setenv("ARCHIVE", str(commands.file.parent))
    monkeypatch.setenv("BILLING_PASSWORD", "s3cret-1")
    empty = commands.export()
    commands.apply(FILE, "--check", code=3)
    commands.apply(FILE, "--dry-run")
    for right, wrong in (
        ("compression.type", "compresion.type"),
        ("partitions: 6", "replicas: 9"),
        ('"long"', '"lung"'),
        ("subject: shop.money", "subject: nowhere"),
        ("FileStreamSink", "NoSuchSink"),
        ("topics: shop.orders", "tasks.max: ${env:BILLING_PASSWORD}"),
    ):
        said = commands.apply(FILE.replace(right, wrong), code=1).stderr
        assert re.search(r"shop\.yaml, line \d+: .*nothing was changed", said, re.DOTALL), said
    assert commands.export() == empty

    commands.settle(FILE)
    assert "cents" in commands.apply(FILE.replace('"long"', '"string"'), "--dry-run", code=1).stderr
    monkeypatch.setenv("BILLING_PASSWORD", "s3cret-2")
    assert re.search("set the password.*sasl.jaas.config.*made 2 changes", commands.settle(FILE), re.DOTALL)
    grown = FILE.replace('"long"}', '"long"}, {"name": "unit", "type": "string", "default": "€"}')
    assert commands.settle(grown).count("as a new version") == 2

    exported = commands.export()
    commands.apply(exported, "--check", "--delete")
    commands.apply(commands.export("*"), "--check", "--delete")
    assert "Only with --delete" in commands.settle(NOTHING)
    assert commands.export() == exported
    commands.settle(NOTHING.replace("shop*", "['*']"), "--delete")
    assert commands.export() == empty

    assert commands.apply(exported, code=1).stderr.count("give its secret") == 2
    monkeypatch.setenv("SHOP_BILLING_PASSWORD", "s3cret-2")
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    login = f'{module} required username="shop-billing" password="s3cret-2";'
    monkeypatch.setenv("SHOP_ARCHIVE_CONSUMER_OVERRIDE_SASL_JAAS_CONFIG", login)
    commands.settle(exported)
    assert commands.export() == exported
    commands.apply(grown, "--check", "--delete")
