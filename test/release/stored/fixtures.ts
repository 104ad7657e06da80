// The fixtures: one archive for each release and each case that it knows, such as fixtures/0.5/killed.tar.xz.

import { join } from 'node:path'
import { milenaCommand } from '../../clients/built.ts'
import { Report } from '../../clients/harness.ts'
import { CURRENT, RELEASES } from '../builds.ts'
import { CASES } from './cases.ts'

/** A case waits for about half of its time. */
const AT_A_TIME = 2

const NEXT_NUMBER = Object.keys(RELEASES).length + 1

/** The cases that no release knows yet, which this checkout writes itself. Their titles are like next/results. */
export function unreleasedMatching(pattern = '') {
  const all = Object.entries(CASES).flatMap(([name, { since }]) =>
    since < NEXT_NUMBER ? [] : { number: NEXT_NUMBER, name, title: `next/${name}` },
  )
  return all.filter(({ title }) => new RegExp(pattern).test(title))
}

/** Those whose title, such as 0.5/killed, matches. */
export function fixturesMatching(pattern = '') {
  const all = (Object.keys(RELEASES) as (keyof typeof RELEASES)[]).flatMap((release, index) =>
    Object.entries(CASES).flatMap(([name, { since }]) => {
      const number = index + 1
      const title = `0.${number}/${name}`
      const archive = join(import.meta.dirname, '..', 'fixtures', `${title}.tar.xz`)
      return number < since ? [] : { release, number, name, title, archive }
    }),
  )
  return all.filter(({ title }) => new RegExp(pattern).test(title))
}

/** Builds this checkout first, and sets the exit code. */
export async function reportEach<Fixture extends { title: string }>(
  suite: string,
  fixtures: Fixture[],
  act: (fixture: Fixture) => Promise<void>,
) {
  if (fixtures.length === 0) throw new Error('no fixture is selected')
  milenaCommand(CURRENT)
  const report = new Report(suite)
  const pending = fixtures.values()
  const work = async () => {
    for (const fixture of pending) await report.check(fixture.title, () => act(fixture))
  }
  await Promise.all(Array.from({ length: AT_A_TIME }, work))
  process.stdout.write(`${suite}: ${report.passed} passed, ${report.failed} failed\n`)
  process.exitCode = report.failed === 0 ? 0 : 1
}
