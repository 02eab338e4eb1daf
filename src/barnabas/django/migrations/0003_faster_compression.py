"""Lets PostgreSQL compress large arguments with lz4. Its default method takes most of its time for such a task."""

from typing import Any

from django.db import migrations

_HAS_LZ4 = "SELECT 1 FROM pg_settings WHERE name = 'default_toast_compression' AND 'lz4' = ANY(enumvals)"


def _use_lz4(apps: Any, editor: Any) -> None:
    if editor.connection.vendor == "postgresql":
        with editor.connection.cursor() as cursor:
            cursor.execute(_HAS_LZ4)
            if cursor.fetchone():
                cursor.execute("ALTER TABLE barnabas_storedresult ALTER job SET COMPRESSION lz4")


class Migration(migrations.Migration):
    dependencies = (("barnabas", "0002_locks_and_schedules"),)

    operations = (migrations.RunPython(_use_lz4, migrations.RunPython.noop, hints={"model_name": "storedresult"}),)
