"""Everything that is not named here has its default."""

import json
import os

_GIVEN = json.loads(os.environ["SHOP"])
USES_CELERY = _GIVEN["uses_celery"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", **_GIVEN["database"]}}
SECRET_KEY = "only for the benchmark"

if USES_CELERY:
    INSTALLED_APPS = ["django_celery_results"]
    CELERY_BROKER_URL = f"redis://{_GIVEN['broker']}"
    CELERY_RESULT_BACKEND = "django-db"
    if "CONN_MAX_AGE" in DATABASES["default"]:  # by itself, it does not keep Celery from closing connections
        CELERY_DB_REUSE_MAX = 1_000_000
else:
    INSTALLED_APPS = ["barnabas.django"]
    TASKS = {"default": {"BACKEND": "barnabas.django.TaskBackend", "OPTIONS": {"bootstrap": _GIVEN["broker"]}}}
