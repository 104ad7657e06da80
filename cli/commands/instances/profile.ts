// milena instances profile | certificate: what a client needs in order to connect to an instance.

import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { Command } from 'commander'
import { UsageError } from '../../arguments.ts'
import { checkProfileName, profilesPath, readProfiles, writeProfiles } from '../../connection/profile-file.ts'
import type { Settings } from '../../connection/settings.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { type PasswordSource, readPassword, refusePasswordArgument, withPasswordSource } from '../../input/password.ts'
import { examples } from '../../options.ts'
import { RestFailure } from '../../rest/http.ts'
import { findInstance, type InstanceRef, statusText } from './api.ts'

export function registerProfile(instances: Command, context: Context): void {
  const { output } = context

  examples(withPasswordSource(instances.command('profile')), 'milena instances profile shop shop-ada --user ada')
    .description("Save a profile with an instance's address, certificate and login")
    .argument('<instance>')
    .argument('[name]', "The new profile's name (default: the instance's)")
    .option('--user <name>', "One of the instance's users (default: the first)")
    .action(async (instanceName: string, name: string | undefined, options: PasswordSource & { user?: string }) => {
      refusePasswordArgument(options)
      const found = await findInstance(context, instanceName)
      const { instance } = found
      const profile = name ?? instance.name
      await checkNewProfile(context, profile)
      if (instance.access_user === '' && options.user !== undefined) throw new UsageError('the instance has no logins')
      if (instance.kafka_private_connect_address === '') {
        throw new CommandFailure(`the instance has no address: it is ${statusText(instance)}`)
      }
      const user = options.user || instance.access_user
      const login = user === '' ? null : { user, password: await readPassword(user, options) }
      const saved = await saveProfile(context, found, profile, login)
      output.result(saved, `Saved the profile ${profile}. Use it as in: milena --profile ${profile} topics list`)
    })

  examples(instances.command('certificate'), 'milena instances certificate shop > ca.pem')
    .description("Print the certificate of the authority that an instance's clients have to trust")
    .argument('<instance>')
    .action(async (name: string) => {
      const certificate = await certificateOf(await findInstance(context, name))
      if (certificate === null) {
        throw new CommandFailure('the instance has no TLS, or an authority that clients know', ExitCode.NOT_FOUND)
      }
      output.result({ certificate }, () => void output.write(certificate))
    })
}

/** null without TLS, and with an authority that clients know already. */
async function certificateOf({ rest, instance, path }: InstanceRef): Promise<string | null> {
  if (instance.kafka_security_protocol !== 'SASL_SSL') return null
  try {
    return await rest.call<string>('GET', `${path}/certificate`, { textType: 'application/x-pem-file' })
  } catch (error) {
    if (error instanceof RestFailure && error.status === 404) return null
    throw error
  }
}

/** An existing profile may hold the only copy of a password, so it is never replaced. */
export async function checkNewProfile({ output }: Context, name: string): Promise<void> {
  checkProfileName(name)
  if (!(await readProfiles((warning) => output.warn(warning))).byName.has(name)) return
  const hint = `Choose another name for it, or first run: milena profiles delete ${name}`
  throw new CommandFailure(`the profile ${name} exists`, ExitCode.FAILED, hint)
}

export async function saveProfile(
  { output }: Context,
  found: InstanceRef,
  name: string,
  login: { readonly user: string; readonly password: string } | null,
): Promise<{ name: string; ca: string | null }> {
  const { instance } = found
  const certificate = await certificateOf(found)
  const ca = certificate === null ? null : writeCertificate(name, certificate)
  const mechanism = instance.sasl_enabled_mechanisms.includes('SCRAM-SHA-512') ? 'SCRAM-SHA-512' : 'PLAIN'
  const settings: Settings = {
    bootstrap: instance.kafka_private_connect_address,
    tls: String(instance.kafka_security_protocol === 'SASL_SSL'),
    ...(ca !== null && { ca }),
    ...(login !== null && { mechanism, ...login }),
  }
  const { current, byName } = await readProfiles((warning) => output.warn(warning))
  writeProfiles({ current, byName: byName.set(name, settings) })
  return { name, ca }
}

function writeCertificate(profile: string, certificate: string): string {
  const path = resolve(dirname(profilesPath()), 'certificates', `${profile}.pem`)
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    writeFileSync(path, certificate)
    return path
  } catch (error) {
    throw new CommandFailure(`${path} cannot be written: ${(error as Error).message}`)
  }
}
