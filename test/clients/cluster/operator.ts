// An operator's machine, on which sections of the guides run as they are printed.
//
// The marks are those of manual.ts, and `retry` for a block that may fail while the cluster is not yet ready. A block
// that manual.ts skips because another test "runs it" is run here.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { retried } from '../../harness/until.ts'
import { CURRENT } from '../../release/builds.ts'
import { milenaCommand } from '../built.ts'
import { refuse, run } from '../harness.ts'

/** A change of the CA restarts every program twice. */
const LIMIT_MS = 900_000

/** The guide's example has mq1 to mq3, and its routine jobs add mq4 and mq5. */
export const mq = (number: number) => `mq${number}.example.com`
export const HOSTS = [1, 2, 3].map(mq)

/** The blocks of a guide's sections that have any, by title. */
export function sectionsOf(page: string, checkout = CURRENT) {
  const texts = readFileSync(join(checkout, 'docs/guides', page), 'utf8').split(/^#+ /m)
  const blocksOf = (text: string) =>
    [...text.matchAll(/^(?:<!-- test: (\w+)([^\n]*)\n)?```(\w+)\n(.*?)^```$/gms)]
      .filter(([, mark, reason]) => mark !== 'skip' || reason!.includes('runs it'))
      .filter(([, mark, , language]) => mark === 'output' || language === 'sh')
      .map(([, mark, , , script = '']) => ({ mark, script }))
  const sections = texts.map((text) => [text.split('\n')[0]!, blocksOf(text)] as const)
  return new Map(sections.filter(([, blocks]) => blocks.length > 0))
}

/** The title of a numbered step of the deployment guide. */
export function stepTitle(number: number): string {
  const title = [...sectionsOf('deploy.md').keys()].find((one) => one.startsWith(`${number}. `))
  return title ?? assert.fail(`deploy.md has no commands in step ${number}`)
}

export type Operator = ReturnType<typeof createOperator>

/** Its files are in `scratch`. Besides `milena`, its shell has the commands in `tools`. */
export function createOperator(scratch: string, tools: Record<string, readonly string[]> = {}) {
  const [cwd, bin] = [join(scratch, 'clone'), join(scratch, 'bin')]
  for (const directory of [cwd, bin]) mkdirSync(directory)
  symlinkSync(join(CURRENT, 'deploy'), join(cwd, 'deploy'))
  const milena = [process.execPath, ...milenaCommand(CURRENT)]
  for (const [name, words] of Object.entries({ milena, ...tools })) {
    const script = `#!/bin/sh\nexec ${words.map((word) => `'${word}'`).join(' ')} "$@"\n`
    writeFileSync(join(bin, name), script, { mode: 0o755 })
  }

  /** Each block has a shell of its own, which gets the variables of the earlier ones. */
  const exported = [`export PATH='${bin}':$PATH NODE_COMPILE_CACHE='${join(scratch, 'compiled')}'`]
  const bash = (script: string, exitCode = 0) =>
    run('bash', ['-eo', 'pipefail', '-c', [...exported, script].join('\n')], { cwd, exitCode, timeoutMs: LIMIT_MS })
  const asAdmin = (script: string, exitCode = 0) =>
    bash(`export MILENA_PROFILES_FILE=$PWD/prod/admin/profiles.json\n${script}`, exitCode)

  /** Resolves to what the section's commands have printed. */
  async function follow(page: string, title: string, edit = (script: string) => script): Promise<string> {
    const blocks = sectionsOf(page).get(title) ?? assert.fail(`${page} has no commands under "${title}"`)
    const outputs: string[] = []
    for (const [at, { mark, script }] of blocks.entries()) {
      if (mark === 'output') continue
      const attempt = async () => {
        const printed = await bash(edit(script))
        if (blocks[at + 1]?.mark !== 'output') return printed
        for (const line of blocks[at + 1]!.script.split(/[\n…]+/))
          assert.ok(printed.includes(line), `${line}\n${printed}`)
        refuse(printed, /^(WARNING|UNKNOWN)/)
        return printed
      }
      outputs.push(await (mark === 'retry' ? retried(attempt) : attempt()))
      exported.push(...(script.match(/^export .*/gm) ?? []))
    }
    return outputs.join('\n')
  }

  return { cwd, milena, bash, asAdmin, follow }
}
