// The compiled bodies of the backup service.
#include "confman/detail/partition/impl/backup_captures.ipp"
#include "confman/detail/partition/impl/backup_coordinator.ipp"
#include "confman/detail/partition/impl/backup_service.ipp"
