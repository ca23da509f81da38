// This unit defines the Raft core, and the errors that all layers share.
#pragma once

#include "confman/detail/base/impl/containers_check.ipp"
#include "confman/detail/base/impl/error.ipp"
#include "confman/detail/base/impl/error_text.ipp"
#include "confman/detail/base/impl/wording.ipp"
#include "confman/detail/core/impl/configuration_log.ipp"
#include "confman/detail/core/impl/early_commit.ipp"
#include "confman/detail/core/impl/election.ipp"
#include "confman/detail/core/impl/incarnations.ipp"
#include "confman/detail/core/impl/joint_change.ipp"
#include "confman/detail/core/impl/leadership.ipp"
#include "confman/detail/core/impl/membership.ipp"
#include "confman/detail/core/impl/raft_core.ipp"
#include "confman/detail/core/impl/reads.ipp"
#include "confman/detail/core/impl/replication.ipp"
#include "confman/detail/core/impl/snapshots.ipp"
#include "confman/detail/platform/impl/this_thread.ipp"
