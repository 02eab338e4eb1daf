"""The pages of jobs."""

from __future__ import annotations

from typing import Final

import trio
from starlette.responses import Response

from barnabas.console.frame.area import AS_USER, Area, Page
from barnabas.console.frame.visit import Visit

_STOP_SECONDS: Final = 2.0


async def job_list(visit: Visit) -> Response:
    jobs = visit.jobs
    lost = await visit.link.lacks({job.shown_with for job in jobs})
    return visit.render("frame/jobs.html", jobs=[job for job in jobs if job.shown_with not in lost])


async def job_page(visit: Visit, id: str) -> Response:
    """The progress. A form that is posted here stops the job."""
    job = visit.job(id)
    if visit.request.method != "POST":
        await visit.link.require(job.shown_with)
        return visit.render("frame/job.html", **{**job.context, "job": job})
    job.stop()
    with trio.move_on_after(_STOP_SECONDS):
        await job.ended.wait()
    return visit.redirect(visit.own_url(visit.form.raw("_back", job.url)))


JOBS: Final = Area(
    "jobs", "Jobs", [Page("/jobs", job_list, AS_USER), Page("/jobs/{id}", job_page, AS_USER, post=True)], listed=False
)
