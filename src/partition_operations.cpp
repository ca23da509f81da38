// The compiled bodies of the safety checks and of the recovery of partitions.
#include "confman/detail/partition/impl/shard_recovery.ipp"
#include "confman/detail/partition/impl/shard_requests.ipp"
#include "confman/detail/partition/impl/shard_restart.ipp"
#include "confman/detail/partition/impl/shard_safety.ipp"
#include "confman/detail/partition/impl/shard_survey.ipp"
