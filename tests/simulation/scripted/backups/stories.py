"""All stories, by name. Each takes a seed, and perhaps a trace."""

from tests.simulation.scripted.backups import restores, upkeep

STORIES = {
    "into_a_cluster_in_use": restores.into_a_cluster_in_use,
    "unread_topic": restores.unread_topic,
    "deleted_topics": restores.deleted_topics,
    "name_with_two_topics": restores.name_with_two_topics,
    "beside_another_registry": restores.beside_another_registry,
    "finished_jobs": restores.finished_jobs,
    "full_target": upkeep.full_target,
    "target_too_small": upkeep.target_too_small,
    "passing_errors": upkeep.passing_errors,
    "corrupt_chunk": upkeep.corrupt_chunk,
}
