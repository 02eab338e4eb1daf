"""Adds locks and cancelling to results, and creates the table of periodic tasks."""

# pyright: reportArgumentType=false
# Django has no types, so pyright takes the type of a field's default from the default's own default.

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("barnabas", "0001_initial"),)

    operations = (
        migrations.AlterModelOptions("StoredResult", {"verbose_name": "task result"}),
        migrations.AddField("StoredResult", "backend", models.CharField(db_default="", default="", max_length=255)),
        migrations.AddField("StoredResult", "is_cancelled", models.BooleanField(db_default=False, default=False)),
        migrations.AddField("StoredResult", "deaths", models.IntegerField(db_default=0, default=0)),
        migrations.AddField("StoredResult", "locked_until", models.DateTimeField(null=True)),
        migrations.CreateModel(
            name="StoredSchedule",
            fields=[
                ("key", models.CharField(max_length=32, primary_key=True, serialize=False)),
                ("due", models.BigIntegerField()),
                ("locked_until", models.DateTimeField(null=True)),
            ],
        ),
    )
