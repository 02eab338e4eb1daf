"""Every option of Apache Kafka's programs works here, or is refused."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path

import pytest

from barnabas.cli.kafka_tools.command import PROGRAMS, main
from barnabas.server.authorization.setup import STANDARD
from barnabas.testing import cluster
from tests.support.cli.command_harness import run_here
from tests.support.kafka.tool_options import OPTIONS, REFUSED
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

JAVA = "org.apache.kafka.common.serialization"
FILES = {
    "consumer": "group.id=audit\nauto.offset.reset=earliest\nacks=all\n",
    "producer": "compression.type=zstd\ngroup.id=audit\n",
    "reader": "parse.key=true\nparse.headers=true\nkey.separator==\nnull.marker=-\n",
    "formatter": "print.key=true\nprint.headers=true\nkey.separator=|\n",
    "settings": "segment.ms=77777777\n",
    "offsets": "t,0,2\n",
    "places": '{"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 1}]}',
    "topics": '{"version": 1, "topics": [{"topic": "t"}]}',
    "plan": '{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]}',
    "node": "process.roles=controller\nnode.id=9\nlog.dirs=data\nlisteners=C://127.0.0.1:1\n"
    "controller.listener.names=C\ncontroller.quorum.bootstrap.servers=127.0.0.1:1\n",
}
ID = "AAAAAAAAAAAAAAAAAAAAAQ"
READ = "console-consumer @S --topic t"
RESET = "consumer-groups @S --reset-offsets --group audit --topic t:0 --export"
SCRIPT = rf"""
topics @S --create --topic t --partitions 1 --replication-factor 1 --config retention.ms=99999999 -> Created topic t
topics @S --create --topic t --if-not-exists -> ^$
topics @S --create --topic wide --replica-assignment 1,1 -> Created
topics @S --alter --topic wide --partitions 3 --replica-assignment 1,1,1 -> ^$
topics @S --describe --topic wide --partition-size-limit-per-response 1 ~> Partition: 2
topics @S --describe --topic-id {ID} !> does not exist
topics @S --describe --topics-with-overrides --topic t -> retention.ms=99999999\n$
topics @S --describe --topic t --at-min-isr-partitions -> ^\tTopic: t\tPartition: 0
topics @S --describe --topic t --unavailable-partitions --under-min-isr-partitions --under-replicated-partitions -> ^$
topics @S --delete --topic none --if-exists -> ^$
console-producer @S --topic t --reader-config reader --producer.config producer --sync < h:1,i:-\tk=a\n-\t-=b -> ^$
console-producer @S --topic t --property ignore.error=true --reader-property parse.key=true < abcd -> ^$
console-producer @S --topic t --reader-property parse.key=true < no key !> no key separator
console-producer @S --topic t --line-reader org.apache.kafka.tools.LineMessageReader --compression-codec -> ^$
console-producer @S --topic t --request-required-acks 1 --command-property enable.idempotence=true !> idempoten
console-producer @S --topic t --producer-property security.protocol=NONE !> NONE
console-producer @S --topic t --batch-size -1 !> batch_size
console-producer @S --topic t --max-partition-memory-bytes -1 !> batch_size
console-producer @S --topic t --max-memory-bytes -1 !> buffer_memory
console-producer @S --topic t --timeout -1 !> linger
console-producer @S --topic t --max-block-ms 0 !> not present in metadata
console-producer @S --topic wide --request-timeout-ms 90000 --metadata-expiry-ms 9000 < x -> ^$
console-producer @S --topic t --message-send-max-retries 9 --retry-backoff-ms 9 --socket-buffer-size 9 -> (.*no effect.*\n){{3}}
{READ} --consumer.config consumer --max-messages 2 --formatter-config formatter -> ^h:1,i:null\|k\|a\nNO_HEADERS\|null\|b\n
{READ} --group audit --max-messages 1 --isolation-level read_committed -> ^abcd\n
{READ} --partition 0 --offset 2 --max-messages 1 --value-deserializer {JAVA}.IntegerDeserializer -> ^1633837924\n
{READ} --partition 0 --from-beginning --property print.key=true --key-deserializer {JAVA}.LongDeserializer !> offset 0
{READ} --partition 0 --from-beginning --max-messages 3 --skip-message-on-error --formatter-property value.deserializer={JAVA}.FloatDeserializer -> ^2.6100788E20\n
{READ} --partition 0 --timeout-ms 10 --max-messages -1 --formatter kafka.tools.DefaultMessageFormatter -> total of 0
{READ} --command-property group.id=a --consumer-property group.id=b --group a !> differ
console-consumer @S --include 'w\p{{Lower}}{{1,3}}' --from-beginning --max-messages 1 -> ^x\n
topics @S --list --exclude-internal -> ^t\nwide\n$
get-offsets @S --topic-partitions t,wide:1-2 --time earliest -> ^t:0:0\nwide:1:0\n$
get-offsets @S --topic t --time earliest-local -> ^t:0:0\n$
get-offsets @S --topic .*e.* --partitions 2 --exclude-internal-topics -> ^wide:2:\d\n$
consumer-groups @S --list --state empty --type classic --timeout 60000 -> audit +Classic +Empty
consumer-groups @S --describe --all-groups --offsets --verbose -> audit +t +0 +0 +3 +3 +0
consumer-groups @S --describe --group audit --members -> #PARTITIONS\n
consumer-groups @S --describe --group audit --state -> Empty +0
{RESET} --to-earliest --dry-run -> ^t,0,0\n
{RESET} --to-current -> ^t,0,3\n.*without --execute
{RESET} --to-offset 1 --execute -> ^t,0,1\n
{RESET} --shift-by -1 -> ^t,0,0\n
{RESET} --to-datetime 2999-01-01T00:00:00.000 -> ^t,0,3\n
{RESET} --by-duration P1D -> ^t,0,0\n
{RESET} --from-file offsets -> ^t,0,2\n
consumer-groups @S --reset-offsets --group audit --all-topics --to-latest -> audit +t +0 +3
consumer-groups @S --delete-offsets --group audit --topic t -> t +0 +Successful
consumer-groups @S --delete --group audit -> \('audit'\) was successful
configs @S --alter --topic t --add-config-file settings --delete-config retention.ms -> config for topic t\.
configs @S --describe --entity-type topics ~> topic t are:\n  segment.ms=77777777.*\nDynamic configs for topic wide
configs @S --describe --entity-type brokers --entity-name 1 --all -> num.partitions=
configs @S --alter --broker-defaults --add-config log.retention.ms=99999999 -> default config for brokers
configs @S --describe --entity-type brokers --entity-default ~> log.retention.ms=99999999
configs @S --describe --broker 1 -> ^Dynamic configs for broker 1 are:\n$
configs @S --alter --broker 1 --add-config log.retension.ms=1 !> did you mean
configs @S --describe --broker-logger 1 -> root=
configs @S --alter --group g --add-config consumer.session.timeout.ms=50000 -> config for group g
configs @S --alter --client-metrics m --add-config interval.ms=1000 -> config for client-metric m
configs @S --describe --entity-type client-metrics ~> interval.ms=1000
configs @S --alter --user u --client-defaults --add-config producer_byte_rate=1 -> user u
configs @S --alter --user-defaults --client c --add-config producer_byte_rate=1 -> default config for users
configs @S --alter --ip-defaults --add-config connection_creation_rate=999 -> default config for ips
configs @S --describe --ip 10.0.0.1 -> ^$
acls @S --add --allow-principal User:a --allow-host 10.0.0.1 --producer --idempotent --topic t --transactional-id x -> IDEMPOTENT_WRITE
acls @S --add --allow-principal User:a --consumer --topic t --group g --resource-pattern-type prefixed -> GROUP, name=g, patternType=PREFIXED
acls @C --add --deny-principal User:b --deny-host 10.0.0.2 --operation Describe --cluster kafka-cluster --delegation-token d -> DELEGATION_TOKEN
acls @S --add --allow-principal User:b --operation CreateTokens --user-principal User:c -> CREATE_TOKENS
acls @S --list --principal User:b ~> host=10.0.0.2
acls @S --remove --cluster !> --force
acls @S --remove --cluster --force -> ^$
broker-api-versions @S -> Produce\(0\)
cluster cluster-id @S --config consumer -> ^Cluster ID: \S{{22}}\n$
cluster cluster-id @C -> ^Cluster ID: \S{{22}}\n$
cluster list-endpoints @S --include-fenced-brokers -> \n1 +127.0.0.1 +\d+ +null +unfenced +broker
cluster list-endpoints @C -> \n101 .* controller
cluster api-versions @C -> Vote\(52\)
cluster unregister @S --id 77 !> NOT_REGISTERED
cluster unregister-controller @C --id 77 !> NOT_REGISTERED
features @C describe -> FinalizedVersionLevel: 4\.\d-IV
features @S describe --node-id 77 !> broker 77
features @S upgrade --feature group.version=1 --dry-run -> group.version can be upgraded to 1
metadata-quorum @C describe --status -> LeaderId: +101
metadata-quorum @S describe --replication --human-readable -> ms ago
metadata-quorum @S remove-controller --controller-id 9 --controller-directory-id {ID} --dry-run --unregister -> DRY RUN of unreg
leader-election @S --election-type PREFERRED --topic t --partition 0 --admin.config consumer -> already elected for partitions t-0
leader-election @S --election-type unclean --path-to-json-file places -> already elected for partitions t-0
leader-election @S --election-type preferred --all-topic-partitions -> ^$
delete-records @S --offset-json-file places -> t-0\tlow_watermark: 1
log-dirs @S --describe --broker-list 1 --topic-list t -> "partitions": \[{{"partition": "t-0"[^{{]*$
reassign-partitions @S --generate --topics-to-move-json-file topics --broker-list 1 -> "replicas"
reassign-partitions @S --execute --reassignment-json-file plan --throttle 99999 --additional --disallow-replication-factor-change --timeout 60000 -> t-0|partition
reassign-partitions @S --verify --reassignment-json-file plan --preserve-throttles -> done
reassign-partitions @S --cancel --reassignment-json-file plan -> none of these
reassign-partitions @S --list -> no partition
storage info --config node !> data is not formatted
storage format --config node --cluster-id {ID} --standalone --initial-controllers 9@127.0.0.1:1:{ID} !> standalone
storage format -c node -t {ID} --no-initial-controllers --add-scram nonsense !> add-scram
storage format -c node -t {ID} --no-initial-controllers --ignore-formatted -> data
storage info -c node -> cluster.id={ID}
run-class org.apache.kafka.tools.GetOffsetShell @S --topic t --time -2 -> ^t:0:1\n$
"""  # noqa: E501
"""Each line has a command, perhaps `<` and its input, and a pattern for all that it prints.

`->` succeeds, `!>` fails, and `~>` is repeated until the broker has learnt of the change before it.
"""
STEPS = [re.split(r" ([-~!])> ", line) for line in SCRIPT.strip().splitlines()]


def words_of(command: str, broker: str = "b:1", controller: str = "c:1") -> list[str]:
    command = command.replace("@S", f"--bootstrap-server {broker}").replace(
        "@C", f"--bootstrap-controller {controller}"
    )
    return shlex.split(f"kafka-{command}")


def test_the_script_has_every_option_that_is_not_refused() -> None:
    used: dict[str, set[str]] = {}
    for command, _, _ in STEPS:
        program, *words = words_of(command)
        used.setdefault(program, {"--command-config"}).update(words)
    assert PROGRAMS.keys() - OPTIONS.keys() == {"kafka-server-start", "kafka-run-class"}
    left = {program: options - used[program] for program, options in OPTIONS.items()}
    assert {program: options for program, options in left.items() if options} == REFUSED


@pytest.mark.costly
def test_the_script(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        Path(name).write_text(text)
    settings = {"authorizer.class.name": STANDARD, "super.users": "User:ANONYMOUS"}
    with cluster(brokers=1, controllers=1, settings=settings, directory=tmp_path / "cluster") as running:
        nodes = json.loads(Path("cluster/cluster.json").read_text())["nodes"]
        controller = next(node["listener"] for node in nodes if node["role"] == "controller")
        broker = f"PLAINTEXT://:{running.bootstrap.rpartition(':')[2]}"

        def trouble(line: str, kind: str, pattern: str) -> str | None:
            command, _, text = line.partition(" < ")
            stdin = text.replace("\\t", "\t").replace("\\n", "\n")
            done = run_here(*words_of(command, broker, controller), program=main, stdin=stdin)
            is_right = bool(done.returncode) == (kind == "!") and re.search(pattern, done.stdout + done.stderr)
            return None if is_right else f"{line}: {done.returncode} {done.stdout!r} {done.stderr!r}"

        for step in STEPS:
            if step[1] == "~":
                eventually(lambda: trouble(*step) is None)  # noqa: B023
            assert trouble(*step) is None


@pytest.mark.parametrize("program", [name for name, options in OPTIONS.items() if "--command-config" in options])
def test_every_program_reads_its_command_config(program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        Path(name).write_text(text)
    commands = (step[0].partition(" < ")[0] for step in STEPS if not re.search(r"[-.]config ", step[0]))
    words = next(words for words in map(words_of, commands) if words[0] == program)
    done = run_here(*words, "--command-config", "missing", program=main)
    assert (done.returncode, "missing cannot be read" in done.stderr) == (2, True), done.stderr


@pytest.mark.parametrize(("program", "option"), [(name, each) for name in REFUSED for each in sorted(REFUSED[name])])
def test_the_others_are_refused_and_documented(program: str, option: str) -> None:
    done = run_here(program, option, "x", program=main)
    assert (done.returncode, done.stdout, f"{option} is not supported; " in done.stderr) == (2, "", True)
    guide = (Path(__file__).parents[3] / "docs" / "operate" / "containers.md").read_text(encoding="utf-8")
    assert any(f"`{program}`" in row and f"`{option}`" in row for row in guide.splitlines())
