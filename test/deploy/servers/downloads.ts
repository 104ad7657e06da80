// What an operator builds before a deployment, while the test can still reach the package registries.

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../../clients/harness.ts'
import { CURRENT } from '../../release/builds.ts'

/** Writes the files that the guide names into `folder`. `earlier` is the checkout of a release. */
export async function download(folder: string, earlier: string | null): Promise<void> {
  await provideArchive(CURRENT, process.env['MILENA_TEST_RELEASE'], join(folder, 'release'))
  if (earlier !== null) await provideArchive(earlier, process.env['MILENA_TEST_EARLIER'], join(folder, 'earlier'))
}

async function provideArchive(checkout: string, built: string | undefined, folder: string): Promise<void> {
  if (built !== undefined) cpSync(built, folder, { recursive: true })
  else await run(process.execPath, [join(checkout, 'scripts/release.ts'), '--only', process.arch, folder])
}
