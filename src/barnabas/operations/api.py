"""The public names of all operations. A command imports only the one module that it needs, and so starts sooner."""

from barnabas.operations.balance.load import ClusterLoad
from barnabas.operations.balance.moves import carry_out
from barnabas.operations.balance.planning import Share, left_alone, look_at_idle, plan_for, plan_to_fill, shares
from barnabas.operations.cordon import cordon, is_cordoned, uncordon
from barnabas.operations.dead_letters.replay import Replay, replay_dead_letters, replay_targets
from barnabas.operations.dead_letters.survey import DeadLetterCause, DeadLetterSurvey, survey_dead_letters
from barnabas.operations.declared.applying import ApplyFailed, apply_file, execute_apply, plan_apply
from barnabas.operations.declared.declaration import Declaration
from barnabas.operations.declared.exporting import export_yaml
from barnabas.operations.declared.planning import ApplyPlan, PlanLine
from barnabas.operations.declared.platform import Platform, open_platform
from barnabas.operations.declared.reading import read_declaration
from barnabas.operations.doctor.causes import Cause
from barnabas.operations.doctor.diagnosis import Diagnosis, diagnose
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.drain import Drained, drain, plan_drain, undo_drain
from barnabas.operations.errors import (
    InvalidInput,
    MovesInProgress,
    NothingCommitted,
    NoWayBack,
    OperationError,
    TooFewBrokers,
)
from barnabas.operations.events import LeftMoving, Notice, Progress
from barnabas.operations.metadata_backup.archive import Backup
from barnabas.operations.metadata_backup.restore import Restore, prepare_restore
from barnabas.operations.offset_resets import OffsetChange, Target, reset_offsets, reset_share_offsets
from barnabas.operations.reassignment.moves import (
    Proposal,
    Verification,
    cancel_moves,
    execute_plan,
    generate_plan,
    list_moves,
    verify_plan,
)
from barnabas.operations.reassignment.plan import read_plan, read_plan_with_directories, save_plan
from barnabas.operations.reassignment.progress import Movement, Movements
from barnabas.operations.tier.access import BucketFailed, open_bucket
from barnabas.operations.tier.contents import StoredPartition, StoredTopic, bucket_contents
from barnabas.operations.tier.planning import TopicRestore, plan_restore
from barnabas.operations.tier.restore import RestoredTopic, execute_restore
from barnabas.operations.tier.status import TopicTiers, tier_status
from barnabas.operations.tier.verify import BadObject, VerifiedTopic, verify_bucket
from barnabas.operations.trim import Trim, execute_trim, plan_trim

__all__ = [
    "ApplyFailed",
    "ApplyPlan",
    "Backup",
    "BadObject",
    "BucketFailed",
    "Cause",
    "ClusterLoad",
    "DeadLetterCause",
    "DeadLetterSurvey",
    "Declaration",
    "Diagnosis",
    "Drained",
    "Finding",
    "InvalidInput",
    "LeftMoving",
    "Movement",
    "Movements",
    "MovesInProgress",
    "NoWayBack",
    "NothingCommitted",
    "Notice",
    "OffsetChange",
    "OperationError",
    "PlanLine",
    "Platform",
    "Progress",
    "Proposal",
    "Replay",
    "Restore",
    "RestoredTopic",
    "Severity",
    "Share",
    "StoredPartition",
    "StoredTopic",
    "Target",
    "TooFewBrokers",
    "TopicRestore",
    "TopicTiers",
    "Trim",
    "Verification",
    "VerifiedTopic",
    "apply_file",
    "bucket_contents",
    "cancel_moves",
    "carry_out",
    "cordon",
    "diagnose",
    "drain",
    "execute_apply",
    "execute_plan",
    "execute_restore",
    "execute_trim",
    "export_yaml",
    "generate_plan",
    "is_cordoned",
    "left_alone",
    "list_moves",
    "look_at_idle",
    "open_bucket",
    "open_platform",
    "plan_apply",
    "plan_drain",
    "plan_for",
    "plan_restore",
    "plan_to_fill",
    "plan_trim",
    "prepare_restore",
    "read_declaration",
    "read_plan",
    "read_plan_with_directories",
    "replay_dead_letters",
    "replay_targets",
    "reset_offsets",
    "reset_share_offsets",
    "save_plan",
    "shares",
    "survey_dead_letters",
    "tier_status",
    "uncordon",
    "undo_drain",
    "verify_bucket",
    "verify_plan",
]
