// Lets the releases write the fixtures that are missing. Run it after adding a release to builds.ts, or a case.
//
//   node --conditions=milena-source test/release/write-fixtures.ts [REGEX]

import { existsSync, mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { buildRelease } from './builds.ts'
import { fixturesMatching, reportEach } from './stored/fixtures.ts'
import { inSandbox, WRITTEN_AT } from './stored/sandbox.ts'

const missing = fixturesMatching(process.argv[2]).filter(({ archive }) => !existsSync(archive))
await reportEach('fixtures', missing, async ({ release, number, name, archive }) => {
  mkdirSync(dirname(archive), { recursive: true })
  await inSandbox(WRITTEN_AT, ['write', name, archive, await buildRelease(release), `${number}`])
})
