// The compiled bodies of a process's reports. They need no Asio.
#include "confman/detail/features/process_agent.hpp"
#include "confman/detail/features/process_reporter.hpp"

#include "confman/detail/features/impl/process_agent.ipp"
#include "confman/detail/features/impl/process_reporter.ipp"
