// The compiled bodies of confman::client, apart from its core.
#include "confman/client.hpp"

#include "confman/detail/client/impl/backup_file.ipp"
#include "confman/detail/client/impl/client.ipp"
#include "confman/detail/client/impl/engine.ipp"
#include "confman/detail/client/impl/handles.ipp"
#include "confman/detail/client/impl/members_file.ipp"
#include "confman/detail/client/impl/paged_calls.ipp"
#include "confman/detail/client/impl/plans.ipp"
#include "confman/detail/client/impl/watch_consumers.ipp"
