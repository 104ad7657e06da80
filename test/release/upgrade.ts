// The data that each release has stored opens with this checkout, and can be continued. Each archive in fixtures/ has a
// release's files and, in expected.json, what must be read back. Its keys and passwords protect nothing else.
// A case that no release knows yet is written by this checkout first. stored/sandbox.ts says what this needs.
//
//   node --conditions=milena-source test/release/upgrade.ts [REGEX]     such as 0.5/ or voters; all by default

import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CURRENT } from './builds.ts'
import { fixturesMatching, reportEach, unreleasedMatching } from './stored/fixtures.ts'
import { CHECKED_AT, inSandbox, WRITTEN_AT } from './stored/sandbox.ts'

const pattern = process.argv[2]
await reportEach('upgrade', [...fixturesMatching(pattern), ...unreleasedMatching(pattern)], async (fixture) => {
  const { name, number } = fixture
  if ('archive' in fixture) return await inSandbox(CHECKED_AT, ['check', name, fixture.archive])
  using directory = mkdtempDisposableSync(join(tmpdir(), 'milena-fixture-'))
  const archive = join(directory.path, `${name}.tar.xz`)
  await inSandbox(WRITTEN_AT, ['write', name, archive, CURRENT, `${number}`])
  await inSandbox(CHECKED_AT, ['check', name, archive])
})
