"""One task, which does next to nothing, and how each queue enqueues it and reads its value."""

from django.conf import settings


def total(lines):
    return sum(line["cents"] for line in lines)


if settings.USES_CELERY:
    from celery import Celery

    app = Celery("shop")
    app.config_from_object("django.conf:settings", namespace="CELERY")
    total = app.task(total)
    enqueue = total.delay

    def value_of(result_id):
        return total.AsyncResult(result_id).get()

else:
    from django.tasks import task

    total = task(total)
    enqueue = total.enqueue

    def value_of(result_id):
        return total.get_result(result_id).return_value
