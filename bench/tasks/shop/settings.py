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
else:
    INSTALLED_APPS = ["barnabas.django"]
    TASKS = {"default": {"BACKEND": "barnabas.django.TaskBackend", "OPTIONS": {"bootstrap": _GIVEN["broker"]}}}
