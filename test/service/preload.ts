// Loads the modules that a node with a service imports on demand. In a simulation, virtual time would race ahead while
// the node imports them, so a seed would not replay, and a slow machine would pass a virtual time limit.

import '../../broker/security/audit/audit-log.ts'
import '../../service/monitoring/sampler.ts'
import '../../service/monitoring/measure-instance.ts'
import '../../service/instances/runtime/runtime.ts'
import '../../service/api/route-table.ts'
import '../../service/api/sqs/table.ts'
import '../../service/api/registry/table.ts'
import '../../service/queues/schedules/scheduler.ts'
import '../../service/registry/registry.ts'
import '../../service/registry/validation/batch-check.ts'
import '../../service/service.ts'
