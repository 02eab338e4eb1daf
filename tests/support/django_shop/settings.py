"""The variable SHOP has the addresses and the backend's options, as JSON."""

import json
import os

from barnabas.client import Retry

_GIVEN = json.loads(os.environ["SHOP"])
_OPTIONS = _GIVEN["options"]
if "retry" in _OPTIONS:
    _OPTIONS["retry"] = Retry(not_retried=PermissionError, **_OPTIONS["retry"])

_OF_ADMIN = [f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions", "messages")]
INSTALLED_APPS = ["barnabas.django", "tests.support.django_shop", *_OF_ADMIN]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
_PROCESSORS = [
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": _PROCESSORS},
    }
]
ROOT_URLCONF = "tests.support.django_shop.urls"
ALLOWED_HOSTS = ["testserver"]
SECRET_KEY = "only for tests"
STATIC_URL = "static/"
DATABASES = {
    # Lasting connections without health checks are those that a restart breaks.
    "default": {"ENGINE": "django.db.backends.postgresql", "CONN_MAX_AGE": None, **_GIVEN["database"]}
}
TASKS = {"default": {"BACKEND": "barnabas.django.TaskBackend", "QUEUES": ["default", "mails"], "OPTIONS": _OPTIONS}}
TIME_ZONE = "Asia/Tokyo"
USE_TZ = _GIVEN["use_tz"]
