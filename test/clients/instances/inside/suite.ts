// The routes for what is inside an instance, against a real one, and what KafkaJS then sees.

import type { Report } from '../../harness.ts'
import { Service } from '../service.ts'
import { checkAccess } from './access.ts'
import { Fixture, ORDER } from './fixture.ts'
import { checkGroups } from './groups.ts'
import { checkHttpAccess } from './http-access.ts'
import { checkMessages } from './messages.ts'
import { checkSchemas } from './schemas.ts'
import { checkSettings } from './settings.ts'
import { checkTopics } from './topics.ts'
import { checkUsers } from './users.ts'

export async function inside(report: Report): Promise<void> {
  await using service = await Service.start()
  const fixture = new Fixture(service.api, await service.api.create(ORDER))
  // The first counts all topics, and the last restarts the instance.
  const parts = [
    checkTopics,
    checkUsers,
    checkGroups,
    checkMessages,
    checkSchemas,
    checkHttpAccess,
    checkAccess,
    checkSettings,
  ]
  for (const part of parts) await part(report, fixture)
}
