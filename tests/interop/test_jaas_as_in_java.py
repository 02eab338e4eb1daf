"""Whatever JAAS text Java reads, as a setting or as a file, has the same modules and options here."""

import random
import subprocess

import pytest

from barnabas.client.authentication.jaas import parse_jaas
from barnabas.client.authentication.jaas_file import JAAS_FILE, jaas_section
from tests.support.kafka import apache_kafka

JUDGE = """
import java.nio.file.*;
import java.util.*;
import javax.security.auth.login.*;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;

public class Judge {
    static String hex(Object text) throws Exception {
        return HexFormat.of().formatHex(text.toString().getBytes("UTF-8"));
    }

    public static void main(String[] files) throws Exception {
        System.setProperty("known", "value");
        for (String file : files) {
            try {
                Path path = Path.of(file);
                AppConfigurationEntry entry = file.endsWith(".conf")
                    ? Configuration.getInstance("JavaLoginConfig", new java.security.URIParameter(path.toUri()))
                        .getAppConfigurationEntry("KafkaServer")[0]
                    : JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(Files.readString(path))))
                        .configurationEntries().get(0);
                String line = "read";
                for (var option : entry.getOptions().entrySet())
                    line += " " + hex(option.getKey()) + "=" + hex(option.getValue());
                System.out.println(line);
            } catch (Exception error) {
                System.out.println("refused");
            }
        }
    }
}
"""
GAPS = [" "] * 8 + ["", "\n", "\r\n", "\t", "\f", " /* a; */ ", "/**/", ' // b="1"\n', " / c\r", "/*/ */"]
WORDS = ["a", "user_b", "x.y-z", "$a", "größe", "日本", "a1", "_", "a*", "true"]
PIECES = [*"a1 ;=/#'ä{}", "//", "/*", r"\"", r"\\", r"\n", r"\a", r"\101", r"\48", r"\q", "\\\n", "${known}", "${/}"]
RARE = ["1", "-a", "a@b", '"open\n', "${{a}}", '"${{a}}"', '"${open"', "'${unknown}'", "#"]


def module(rng):
    def text():
        if rng.random() < 0.06:
            return rng.choice(RARE)
        quote = rng.choice(['"', '"', '"', "'", ""])
        return quote + "".join(rng.choices(PIECES, k=rng.randrange(5))) + quote if quote else rng.choice(WORDS)

    name = rng.choice(["a.PlainLoginModule", '"a.PlainLoginModule"'])
    tokens = [name, rng.choice(["required", "REQUISITE", "Optional", '"sufficient"'])]
    for _ in range(rng.randrange(4)):
        tokens += [text(), "=", text()]
    return [*tokens, ";"]


def test_generated_texts(tmp_path):
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    rng, files = random.Random(1), []
    for number in range(3000):
        tokens = ["KafkaServer", "{", *module(rng), "}", ";"] if number % 2 else module(rng)
        files.append(tmp_path / f"{number}.{'conf' if number % 2 else 'text'}")
        files[-1].write_bytes("".join(rng.choice(GAPS) + token for token in [*tokens, ""]).encode())
    (tmp_path / "Judge.java").write_text(JUDGE)
    command = apache_kafka.java("Judge.java", *(file.name for file in files))
    verdicts = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True).stdout.splitlines()
    read = [(file, verdict) for file, verdict in zip(files, verdicts, strict=True) if verdict != "refused"]
    assert len(read) > len(files) // 3
    for file, verdict in read:
        text = file.read_bytes().decode()
        expected = dict([bytes.fromhex(part).decode() for part in pair.split("=")] for pair in verdict.split()[1:])
        if file.suffix == ".conf":
            section = jaas_section("KafkaServer", environment={"KAFKA_OPTS": f"-D{JAAS_FILE}={file} -Dknown=value"})
            assert section.modules[0].options == expected, text
        else:
            assert parse_jaas(text)[1] == expected, text
