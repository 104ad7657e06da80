// milena profiles: named sets of addresses and credentials.

import { resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { type Command, Option } from 'commander'
import { UsageError } from '../arguments.ts'
import {
  checkProfileName,
  profileNamed,
  profilesPath,
  readProfiles,
  writeProfiles,
} from '../connection/profile-file.ts'
import { settingsOfOptions } from '../connection/resolve-settings.ts'
import {
  checkSetting,
  isSettingName,
  type SettingName,
  type Settings,
  settingNames,
  settingRows,
} from '../connection/settings.ts'
import type { Context } from '../context.ts'
import { destructive, examples, repeated } from '../options.ts'
import { ask } from '../output/prompt.ts'
import { readSmallFile } from '../text-file.ts'

export function register(profiles: Command, context: Context): void {
  const { output } = context
  const read = () => readProfiles((warning) => output.warn(warning))

  profiles
    .command('list')
    .description('List the profiles')
    .action(async () => {
      const { current, byName } = await read()
      const rows = [...byName].map(([name, settings]) => ({ name, current: name === current, ...masked(settings) }))
      output.result(rows, () =>
        output.table(
          rows,
          [
            ['NAME', (row) => row.name],
            ['CURRENT', (row) => row.current],
            ['BOOTSTRAP', (row) => row.bootstrap],
            ['SERVICE', (row) => row.service],
            ['USER', (row) => row.user],
          ],
          'There are no profiles. Create one with: milena profiles set NAME --bootstrap HOST:PORT',
        ),
      )
    })

  profiles
    .command('show')
    .description('Show the settings of a profile, or those in effect, without secrets')
    .argument('[profile]')
    .action(async (name: string | undefined) => {
      const settings = masked(name === undefined ? await context.settings() : profileNamed(await read(), name))
      output.result(settings, () => output.fields(Object.entries(settings)))
      if (Object.keys(settings).length === 0) output.note('Nothing is set, so commands go to the local broker.')
    })

  registerSet(profiles.command('set').aliases(['create', 'add']), context)

  profiles
    .command('use')
    .description('Make a profile the current one, which commands use without --profile')
    .argument('[profile]')
    .option('--none', 'Use no profile')
    .action(async (name: string | undefined, { none = false }: { none?: boolean }) => {
      if (none === (name !== undefined)) throw new UsageError('write milena profiles use NAME, or --none')
      const stored = await read()
      if (name !== undefined) profileNamed(stored, name)
      writeProfiles({ ...stored, current: name ?? null })
      output.result({ current: name ?? null }, `Commands use ${name ? `the profile ${name}` : 'no profile'}.`)
    })

  destructive(profiles.command('delete'))
    .description('Delete a profile')
    .argument('<profile>')
    .action(async (name: string) => {
      profileNamed(await read(), name)
      if (context.isDryRun) return output.result({ name, dry_run: true }, `Would delete the profile ${name}.`)
      await context.confirm(`Delete the profile ${name} and its credentials?`)
      const { current, byName } = await read()
      byName.delete(name)
      writeProfiles({ current: current === name ? null : current, byName })
      output.result({ name, dry_run: false }, `Deleted the profile ${name}.`)
    })
}

function registerSet(set: Command, context: Context): void {
  const { output } = context
  const isCommon = (name: string) => set.parent?.parent?.options.some(({ long }) => long === `--${name}`)
  const flags = settingNames.filter((name) => !isCommon(name)).map((name) => [name, optionOf(name)] as const)
  for (const [, option] of flags) set.addOption(option)
  examples(
    set,
    'milena profiles set local --service 127.0.0.1:9292 --user admin --password --use < data/milena-admin-password',
    'milena profiles set prod --bootstrap kafka-1:9093 --ca ca.pem --mechanism SCRAM-SHA-512 --user ada --password',
    'milena profiles set staging --command-config client.properties',
  )
    .description('Create a profile, or change the settings that are given')
    .argument('<profile>')
    .option('--unset <setting>', 'Remove a setting', repeated(String))
    .option('--use', 'Also make it the current profile')
    .action(async (name: string, options: { unset?: string[]; use?: boolean }) => {
      checkProfileName(name)
      const changes = settingsOfOptions(context.options)
      for (const [setting, option] of flags) {
        const value = set.getOptionValue(option.attributeName())
        if (value === undefined) continue
        const given = settingRows[setting].kind === 'secret' ? await readSecret(setting, value) : String(value)
        changes[setting] = checkSetting(setting, given, `--${setting}`)
      }
      const { current, byName } = await readProfiles((warning) => output.warn(warning))
      const settings = { ...byName.get(name), ...withAbsolutePaths(changes) }
      for (const setting of options.unset ?? []) {
        if (!isSettingName(setting)) throw new UsageError(`--unset takes one of ${settingNames.join(', ')}`)
        delete settings[setting]
      }
      writeProfiles({ current: options.use ? name : current, byName: byName.set(name, settings) })
      output.result({ name, ...masked(settings) }, `Saved the profile ${name} in ${profilesPath()}.`)
      if (!options.use && current !== name)
        output.note(`Use it with --profile ${name}, or: milena profiles use ${name}`)
    })
}

function optionOf(name: SettingName): Option {
  const { kind, summary } = settingRows[name]
  // A secret's option accepts a value only in order to refuse it with a reason.
  if (kind === 'secret') return new Option(`--${name} [-]`, `${summary}; is asked for, or read from the standard input`)
  return new Option(kind === 'flag' ? `--${name}` : `--${name} <${kind === 'file' ? 'file' : 'name'}>`, summary)
}

async function readSecret(name: SettingName, value: unknown): Promise<string> {
  if (value !== true && value !== '-') {
    throw new UsageError(`other users can see a ${name} on the command line; give --${name} no value, and type it`)
  }
  if (process.stdin.isTTY) return await ask(`${name}:`, { isSecret: true })
  if (process.stdin.readableEnded) throw new UsageError('the standard input can give one secret; set them one by one')
  return (await text(process.stdin)).replace(/[\r\n]+$/, '')
}

/** A profile is used from any directory. Throws UsageError for a file that cannot be read. */
function withAbsolutePaths(settings: Settings): Settings {
  const result = { ...settings }
  for (const name of settingNames) {
    const path = settings[name]
    if (path === undefined || settingRows[name].kind !== 'file') continue
    readSmallFile(path)
    result[name] = resolve(path)
  }
  return result
}

function masked(settings: Settings): Settings {
  const result = { ...settings }
  for (const name of settingNames) if (name in result && settingRows[name].kind === 'secret') result[name] = '(hidden)'
  return result
}
