// Downloads what the suites of run.ts need, because they run without a network.

import { join } from 'node:path'
import { run } from '../harness.ts'
import { jars } from '../java/kafka.ts'
import { python } from '../python/suite.ts'
import { ACCEPTANCE_PACKAGES } from './acceptance.ts'
import { installTofu, PROVIDER } from './opentofu.ts'

const LIMIT_MS = 600_000

const here = (path: string) => join(import.meta.dirname, path)

/** Listing the dependencies of packages puts their modules into Go's cache. */
const goModules = (module: string, ...words: string[]) =>
  run('go', ['list', '-deps', ...words], { cwd: here(module), timeoutMs: LIMIT_MS })

/** The suites that are not listed use the Python SDKs. */
const INSTALLS: Readonly<Record<string, () => Promise<unknown>>> = {
  gophertelekomcloud: () => goModules('go', '.'),
  'otc-acceptance': () => goModules('otc', '-test', ...ACCEPTANCE_PACKAGES),
  'otc-provider': () => goModules('otc', '.'),
  openapi: () => python(here('openapi-requirements.txt')),
  opentofu: () => Promise.all([installTofu(), goModules('kafka-provider', PROVIDER)]),
  openstack4j: () => jars('openstack4j'),
  'share-java': () => jars('tools'),
  'share-librdkafka': () => python(),
  'share-franz': () => goModules('../go', './share'),
}

export async function install(suite: string): Promise<void> {
  await (INSTALLS[suite]?.() ?? python(here('requirements.txt')))
}
