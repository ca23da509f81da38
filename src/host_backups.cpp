// The compiled bodies that connect a host's backups to threads and files.
#include "confman/detail/node/host/impl/host_backups.ipp"
