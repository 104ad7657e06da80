// Records the verdicts of Apache Kafka in test/oracle. Needs Java 25 and Maven.
//   node test/conformance/acls/verdicts/record.ts

import { writeFileSync } from 'node:fs'
import { startBroker } from '../../../clients/brokers.ts'
import { Session } from '../../session.ts'
import { ADMIN } from '../principals.ts'
import { collectVerdicts } from './collect.ts'
import { formatTable, RECORDING } from './table.ts'
import { SETTINGS } from './users.ts'

const { bootstrap, controller, dataDir, dispose } = await startBroker('kafka', SETTINGS)
const session = new Session({ bootstrap, controller: controller!, dataDir, user: ADMIN, isOld: false })
try {
  const rows = await collectVerdicts(session)
  writeFileSync(RECORDING, formatTable(rows))
  const count = rows.reduce((sum, { users }) => sum + users.length, 0)
  process.stdout.write(`recorded ${count} responses to ${rows.length} requests\n`)
} finally {
  session.close()
  await dispose(false)
}
