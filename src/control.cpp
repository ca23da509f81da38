// The compiled bodies of a member's control of catalogs, the fleet and rollouts.
#include "confman/detail/control/fleet_report.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/control/validation.hpp"

#include "confman/detail/control/impl/fleet_report.ipp"
#include "confman/detail/control/impl/member_control.ipp"
#include "confman/detail/control/impl/messages.ipp"
#include "confman/detail/control/impl/requests.ipp"
#include "confman/detail/control/impl/validation.ipp"
