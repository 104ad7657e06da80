// Loads the modules that a node with a service imports on demand. In a simulation, virtual time would race ahead while
// the node imports them, so a seed would not replay, and a slow machine would pass a virtual time limit.

import '../../../broker/audit/audit-log.ts'
import '../../../broker/service/cloud-eye/sampler.ts'
import '../../../broker/service/instances/runtime/runtime.ts'
import '../../../broker/service/route-table.ts'
import '../../../broker/service/service.ts'
