// The compiled bodies that read a partitioned cluster's backup or survivors.
#include "confman/detail/partition/impl/backup_file.ipp"
#include "confman/detail/partition/impl/backup_restore.ipp"
#include "confman/detail/partition/impl/backup_survivors.ipp"
