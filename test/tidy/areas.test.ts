// The table behind `npm test -- --changed` is complete, and names only what exists.

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { AREAS, areaOf, FURTHER_RESTORE_FILES, RESTORE, SEED_COUNTS } from '../changed/areas.ts'
import { files, root } from './source-files.ts'

const code = files(['ts', 'tsx', 'mjs'])
const testCode = code.filter(({ path }) => path.startsWith('test/'))
const areas = [...Object.values(AREAS), RESTORE]
const places = areas.flatMap(({ tests = [] }) => tests.map((place) => `test/${place}`))
const patterns = [...new Set(areas.flatMap(({ steps = [] }) => steps))].filter((pattern) => pattern !== '.')
const script = ['.ci/run', '.ci/release'].map((path) => readFileSync(join(root, path), 'utf8')).join('\n')
const steps = [...script.matchAll(/\bstep(?:_once)? (['"])(.+?)\1/g)].map(([, , name]) => name!)

t.test('every source file has a row in test/changed/areas.ts', async (t) => {
  const paths = code.map(({ path }) => path).filter((path) => !path.startsWith('test/'))
  t.strictSame(
    paths.filter((path) => areaOf(path) === undefined),
    [],
  )
})

t.test('some row selects each test file', async (t) => {
  const isSelected = (path: string) => [...places, 'test/tidy'].some((place) => `${path}/`.startsWith(`${place}/`))
  const tests = testCode.map(({ path }) => path).filter((path) => /\.(test|slow)\.ts$/.test(path))
  t.strictSame(
    tests.filter((path) => !isSelected(path)),
    [],
  )
})

t.test('some row selects each step of .ci/run and .ci/release, other than those that run the test files', async (t) => {
  const unselected = steps.filter((name) => !patterns.some((pattern) => new RegExp(pattern).test(name)))
  t.strictSame(unselected.sort(), ['npm test', 'slow files in $folder', 'slow test files'])
})

t.test('the folders, campaigns and steps of each row exist', async (t) => {
  const kinds = areas.flatMap(({ campaigns = [] }) => campaigns.map((campaign) => campaign.split(' ')[0]!))
  const unknown = [
    ...[...Object.keys(AREAS), ...FURTHER_RESTORE_FILES, ...places].filter((path) => !existsSync(join(root, path))),
    ...kinds.filter((kind) => !(kind in SEED_COUNTS)),
    ...patterns.filter((pattern) => !steps.some((name) => new RegExp(pattern).test(name))),
  ]
  t.strictSame(unknown, [])
})

t.test('the files that the longer runs name exist, since nothing else notices when one moves', async (t) => {
  const scripts = ['.ci/campaigns', '.ci/release', '.ci/extended']
    .map((path) => readFileSync(join(root, path), 'utf8'))
    .join('\n')
  const paths = scripts.match(/\b(test|bench|scripts)\/[\w./-]+\.m?[jt]s\b/g)!
  t.strictSame(
    paths.filter((path) => !existsSync(join(root, path))),
    [],
  )
})
