"""Django's tasks beside Celery. `python -m bench.tasks` runs the comparison."""
