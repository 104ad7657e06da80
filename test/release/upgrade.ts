// The data that each release has stored opens with this checkout, and can be continued. Each archive in fixtures/ has a
// release's files and, in expected.json, what must be read back. Its keys and passwords protect nothing else.
// stored/sandbox.ts says what this needs.
//
//   node --conditions=milena-source test/release/upgrade.ts [REGEX]     such as 0.5/ or voters; all by default

import { fixturesMatching, reportEach } from './stored/fixtures.ts'
import { CHECKED_AT, inSandbox } from './stored/sandbox.ts'

await reportEach('upgrade', fixturesMatching(process.argv[2]), ({ name, archive }) =>
  inSandbox(CHECKED_AT, ['check', name, archive]),
)
